package leakage

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

const (
	// minOddsRatio is how much likelier a placeholder must be in open rows than in labelled rows.
	// Examples are 50 % against 9 %, 90 % against 47 %, and 100 % against anything less.
	minOddsRatio = 10
	// falseAlarms is the probability that chance alone makes any of the inputs differ.
	falseAlarms = .01
	// A status can have up to maxPlaceholders values before the outcome, such as "invoiced" and
	// "shipped". Each must occur in minRepeats open rows, which rules out names and ids.
	maxPlaceholders, minRepeats = 5, 3
	// Each must also be minRateRatio times as common as in labelled rows, some of which may be open.
	minRateRatio = 4
	// The fractions of rows that count as nearly all, and as hardly any.
	nearlyAll, hardlyAny = .9, .02
)

// share counts the rows that hold certain values.
type share struct{ hits, rows float64 }

func (s share) rate() float64          { return s.hits / s.rows }
func (s share) without(in share) share { return share{s.hits - in.hits, s.rows - in.rows} }

// evidence returns the log-likelihood ratio for two shares having different rates, which is half
// of the G statistic. With equal rates, it exceeds x with a probability of about exp(-x) at most.
func evidence(a, b share) float64 {
	logLikelihood := func(s share) (sum float64) {
		for _, n := range []float64{s.hits, s.rows - s.hits} {
			if n > 0 {
				sum += n * math.Log(n/s.rows)
			}
		}
		return sum
	}
	both := share{a.hits + b.hits, a.rows + b.rows}
	return logLikelihood(a) + logLikelihood(b) - logLikelihood(both)
}

// significant reports whether two shares differ by more than chance, if the given number of such
// comparisons is made for each input (Bonferroni correction).
func (t *table) significant(a, b share, comparisons float64) bool {
	return evidence(a, b) >= math.Log(comparisons*float64(len(t.inputs))/falseAlarms)
}

// farAbove reports whether a is significantly higher than b, with minOddsRatio times its odds.
func (t *table) farAbove(a, b share) bool {
	return a.hits*(b.rows-b.hits) >= minOddsRatio*b.hits*(a.rows-a.hits) && t.significant(a, b, 1)
}

// difference describes values of a column that open rows hold far more often than labelled rows.
type difference struct {
	column         *column
	values         []int32 // most common first
	others         bool    // the difference is in all values except these
	open, labelled share
}

func (t *table) differenceIn(c *column, values ...int32) *difference {
	d := &difference{column: c, values: values}
	d.open, d.labelled = d.shareOf(t.open), d.shareOf(t.labelled)
	return d
}

func (d *difference) holds(r *row) bool {
	return slices.Contains(d.values, r.values[d.column.at]) != d.others
}

func (d *difference) shareOf(rows []*row) share {
	s := share{rows: float64(len(rows))}
	for _, r := range rows {
		if d.holds(r) {
			s.hits++
		}
	}
	return s
}

// difference returns the values that most open rows hold and labelled rows do not, or nil if there
// are none. It tries the common values that are rare in labelled rows, and then the most common
// value alone.
func (t *table) difference(c *column) *difference {
	if c.absent { // not a matter of chance, however rarely the column is filled
		return t.differenceIn(c, empty)
	}
	counts := make([]int, len(c.values))
	var common []int32
	for _, r := range t.open {
		if counts[r.values[c.at]]++; counts[r.values[c.at]] == minRepeats {
			common = append(common, r.values[c.at])
		}
	}
	slices.SortStableFunc(common, func(a, b int32) int { return cmp.Compare(counts[b], counts[a]) })
	common = common[:min(len(common), maxPlaceholders)]
	rare := slices.DeleteFunc(slices.Clone(common), func(value int32) bool {
		d := t.differenceIn(c, value)
		// Several new numbers are new prices or years, and not placeholders.
		isAmount := c.Kind == schemas.Numeric && value != common[0] && !c.isBlank(value)
		return isAmount || d.open.rate() < minRateRatio*d.labelled.rate()
	})
	for _, values := range [][]int32{rare, common[:min(len(common), 1)]} {
		d := t.differenceIn(c, values...)
		if d.open.rate() >= .5 && t.farAbove(d.open, d.labelled) && !t.mayBeBias(d) {
			return d
		}
	}
	return nil
}

// mayBeBias reports whether ordinary values merely dominate the unlabelled rows. Those rows are not
// a fair sample: they can be the cancelled orders of one vendor.
func (t *table) mayBeBias(d *difference) bool {
	return t.openIsUnlabelled && d.open.rate() < nearlyAll && d.labelled.rate() > hardlyAny &&
		!slices.ContainsFunc(d.values, d.column.isBlank)
}

// erased finds a column that an outcome empties or sets to zero, as a cancellation does to an
// amount: the blank is tied to the label, and open rows hardly have it. It returns nil otherwise.
func (t *table) erased(c *column) *difference {
	for value := range int32(len(c.values)) {
		if !c.isBlank(value) {
			continue
		}
		blank := t.differenceIn(c, value)
		if t.farAbove(blank.labelled, blank.open) && t.labelTie(blank.holds) > 0 {
			d := &difference{column: c, values: blank.values, others: true}
			d.open, d.labelled = d.shareOf(t.open), d.shareOf(t.labelled)
			return d
		}
	}
	return nil
}

// isBlank reports whether a value is empty, zero or false.
func (c *column) isBlank(value int32) bool { return value == empty || c.values[value] == "0" }

func (d *difference) finding() Finding {
	var names []string
	for _, value := range d.values {
		switch text := d.column.values[value]; {
		case value == empty:
			names = append(names, "empty")
		case text == anyDate, text == earlierDate:
			names = append(names, text)
		case d.column.Kind == schemas.Boolean && schemas.IsBoolean(text):
			names = append(names, fmt.Sprint(text == "1"))
		case d.column.Kind == schemas.Numeric && d.column.isBlank(value):
			names = append(names, `"0"`)
		default:
			names = append(names, fmt.Sprintf("%.40q", d.column.spellings[value]))
		}
	}
	values := strings.Join(names, " or ")
	// If most rows of both kinds agree, the evidence is in the exceptions.
	exceptions := fmt.Sprintf("in %.0f of %.0f open rows, but in %.0f of %.0f labelled rows",
		d.open.rows-d.open.hits, d.open.rows, d.labelled.rows-d.labelled.hits, d.labelled.rows)
	f := Finding{Column: d.column.Name}
	switch {
	case d.others:
		f.Reason = fmt.Sprintf("it is %s %s, where this reveals the label", values, exceptions)
	case d.labelled.rate() <= .5:
		f.Reason = fmt.Sprintf("it is %s in %.0f %% of the open rows and in %.0f %% of the labelled rows",
			values, 100*d.open.rate(), 100*d.labelled.rate())
	case slices.Equal(d.values, []int32{empty}):
		f.Reason = "it is filled " + exceptions
	default:
		f.Reason = fmt.Sprintf("it differs from %s %s", values, exceptions)
	}
	return f
}
