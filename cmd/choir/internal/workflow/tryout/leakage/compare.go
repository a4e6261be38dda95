package leakage

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"choir.example/internal/eval/inputchange"
)

const (
	// falseAlarms is the probability that chance alone makes any of the inputs differ.
	falseAlarms = .01
	// minOddsRatio defines a marked difference, such as 50 % against 9 %, or 90 % against 47 %.
	minOddsRatio = 10
	// These are fractions of rows.
	nearlyAll, most, hardlyAny = .9, .5, .02
)

// comparison compares the open rows with the labelled rows of their own shops, or of all shops if
// theirs are unknown.
type comparison struct {
	table
	shops  [][]*row // the labelled rows of each shop, in time order
	days   [][]*row // those of each shop's days that have several rows; nil if too few do
	labels inputchange.Labels
}

func newComparison(t *table) *comparison {
	x, shopOf := &comparison{table: *t}, func(r *row) string { return r.shop }
	slices.SortStableFunc(t.labelled, func(a, b *row) int { return cmp.Compare(a.time, b.time) })
	shops, open := groupBy(t.labelled, shopOf), groupBy(t.open, shopOf)
	known := shareOf(t.open, func(r *row) bool { return shops[r.shop] != nil }).rate() >= most
	for _, name := range slices.Sorted(maps.Keys(shops)) {
		if !known || open[name] != nil {
			x.shops = append(x.shops, shops[name])
		}
	}
	x.labelled = slices.Concat(x.shops...)
	x.days, x.labels = daysOf(x.shops), t.labelsOf(x.labelled)
	return x
}

// review returns the zero Finding unless an input differs in the open rows.
func (x *comparison) review(c *column) Finding {
	if c.absent {
		return Finding{c.Name, "the open rows lack this column", late, "absent from the open rows"}
	}
	f, other := x.placeholder(c), cmp.Or(x.movedDate(c), x.outcomeValue(c))
	if other.verdict > f.verdict {
		return other
	}
	return f
}

// placeholder looks for a value that most open rows have, and far fewer labelled rows.
func (x *comparison) placeholder(c *column) Finding {
	value := commonValues(c, x.open)[0]
	open, labelled := shareOf(x.open, c.is(value)), shareOf(x.labelled, c.is(value))
	constant := open.rate() == 1
	// Any date may be common in the open rows, because they are recent.
	isDate := c.Since != "" && value != empty && !constant
	if isDate || open.rate() < most || !x.farAbove(open, labelled) {
		return Finding{}
	}
	f := Finding{c.Name, difference(c, value, open, labelled), suspect,
		fmt.Sprintf("constant in all %d open rows", len(x.open))}
	if value == empty {
		f.brief = fmt.Sprintf("empty in %.0f of %d open rows", open.hits, len(x.open))
	}
	// In a file that is sorted by its label, it is the late columns that come in runs.
	inRuns := x.comesInRuns(c) && !x.comesInRuns(x.label)
	switch {
	case value == empty && labelled.rate() <= hardlyAny:
		f.verdict = late
	case inRuns && (value != empty || x.chanceOfDays(c.is(value)) > falseAlarms), c.Key:
		f.verdict = explained
	case !constant, x.fillsAShop(c.is(value)):
	case value == empty, c.texts[value] == "0" && labelled.rate() <= hardlyAny, x.revealsLabel(c),
		x.days != nil && x.chanceOfDays(c.is(value)) <= falseAlarms && !x.hasTakenOver(c.is(value)):
		f.verdict = late
	}
	return f
}

// outcomeValue looks for a value that an outcome may write, such as a tag or a fee of 0. It goes
// with some labels, and open rows have it only about as often as the rows with other labels.
func (x *comparison) outcomeValue(c *column) Finding {
	for _, value := range commonValues(c, x.labelled) {
		open, labelled := shareOf(x.open, c.is(value)), shareOf(x.labelled, c.is(value))
		if !x.above(labelled, open) || c.Since != "" && value != empty || x.comesInRuns(c) {
			continue
		}
		tie := x.associate(c, value)
		f := Finding{c.Name, difference(c, value, open, labelled), suspect, "other values in open rows"}
		if open.hits == 0 && labelled.rate() >= most && x.revealsLabel(c) { // a final status
			f.verdict = late
		}
		isTied := tie.Where != "" && isMarked(tie.Share, tie.Elsewhere)
		if isTied && open.rate() <= (labelled.rate()+tie.Elsewhere)/2 ||
			value != empty && labelled.rate() >= most && x.farAbove(labelled, open) {
			return f
		}
	}
	return Finding{}
}

// revealsLabel reports whether one of a column's values nearly determines a label.
func (x *comparison) revealsLabel(c *column) bool {
	return slices.ContainsFunc(commonValues(c, x.labelled), func(value uint32) bool {
		tie := x.associate(c, value)
		return tie.Where != "" && tie.Share-tie.Elsewhere >= nearlyAll
	})
}

func (x *comparison) associate(c *column, value uint32) inputchange.Change {
	holds := make([]bool, len(x.labelled))
	for i, r := range x.labelled {
		holds[i] = c.value(r) == value
	}
	return x.labels.Associate(c.Name, holds)
}

// fillsAShop reports whether the open rows may all come from a shop that always has a value.
func (x *comparison) fillsAShop(holds func(*row) bool) bool {
	all := shareOf(x.labelled, holds)
	return x.open[0].shop == "" && slices.ContainsFunc(x.shops, func(rows []*row) bool {
		own := shareOf(rows, holds)
		return own.rate() == 1 && x.above(own, all)
	})
}

func difference(c *column, value uint32, open, labelled share) string {
	return fmt.Sprintf("it is %s in %.0f of %.0f open rows, but in %.0f of %.0f labelled rows",
		c.name(value), open.hits, open.rows, labelled.hits, labelled.rows)
}

// commonValues returns a column's ten most common values, in that order.
func commonValues(c *column, rows []*row) []uint32 {
	having := groupBy(rows, c.value)
	values := slices.SortedFunc(maps.Keys(having), func(a, b uint32) int {
		return cmp.Or(len(having[b])-len(having[a]), cmp.Compare(a, b))
	})
	return values[:min(len(values), 10)]
}

func groupBy[K comparable](rows []*row, key func(*row) K) map[K][]*row {
	groups := map[K][]*row{}
	for _, r := range rows {
		groups[key(r)] = append(groups[key(r)], r)
	}
	return groups
}

// share counts the rows that pass a test.
type share struct{ hits, rows float64 }

func (s share) rate() float64 { return s.hits / s.rows }

func shareOf(rows []*row, holds func(*row) bool) share {
	s := share{rows: float64(len(rows))}
	for _, r := range rows {
		if holds(r) {
			s.hits++
		}
	}
	return s
}

// above reports whether a exceeds b by more than chance, with a Bonferroni correction.
func (t *table) above(a, b share) bool {
	g := inputchange.GStatistic(a.hits, a.rows, b.hits, b.rows)
	return a.rate() > b.rate() && g/2 >= math.Log(float64(len(t.inputs))/falseAlarms)
}

func (t *table) farAbove(a, b share) bool { return t.above(a, b) && isMarked(a.rate(), b.rate()) }

func isMarked(high, low float64) bool { return high*(1-low) >= minOddsRatio*low*(1-high) }
