package records

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// maxCandidates bounds the stored lines that one pass compares with an incoming line. Only lines
// that agree in the time, the item and every input that all lines have are candidates.
const maxCandidates = 1024

// Unpaired marks an incoming line without a partner in the result of Pair.
const Unpaired = -1

// Pair finds the stored line that each incoming line of one record stands for. It returns an index
// into `stored` for each incoming line, or Unpaired. No stored line is used twice.
//
// Lines that describe the same sale are paired first. Within an order, the rest are then paired by
// their item. Without an item column, they need the same time and at least half of their inputs.
func (l *Layout) Pair(kind Kind, stored, incoming []Line) []int {
	p := &pairing{Layout: l, stored: stored, incoming: incoming, taken: make([]bool, len(stored)),
		partners: slices.Repeat([]int{Unpaired}, len(incoming)),
		left:     min(len(stored), len(incoming)), reach: Slack}
	p.pairSales()
	isVague := func(line Line) bool { return line.Vague }
	if slices.ContainsFunc(stored, isVague) || slices.ContainsFunc(incoming, isVague) {
		p.reach = math.Inf(1)
		p.pairSales()
	}
	switch {
	case kind == Order && l.hasItem:
		p.pairSimilar(p.columnsOf(item), func(a, b *Line) bool { return l.equalIn(item, a, b) })
	case kind == Order:
		p.pairSimilar(nil, func(a, b *Line) bool {
			return l.sameTime(a, b) && !l.Differences(a, b).MostInputs
		})
	case kind == Key, kind == Image:
		p.pairSimilar(nil, func(_, _ *Line) bool { return true })
	}
	return p.partners
}

// pairing is the state of one call to Pair.
type pairing struct {
	*Layout
	stored, incoming []Line
	taken            []bool  // by stored line
	partners         []int   // by incoming line
	left             int     // number of pairs that are still possible
	reach            float64 // the most by which the times of a pair may differ, in seconds
}

// pairSales pairs the lines that describe the same sale. Lines that agree in more go first, so that
// a guest's line, or one with an empty cell, does not take the place of another.
func (p *pairing) pairSales() {
	items := p.columnsOf(item)
	inputs := p.columnsOf(input)
	var matches [][]*column
	for _, by := range slices.CompactFunc([][]*column{inputs, p.commonInputs()}, slices.Equal) {
		by = slices.Concat(items, by)
		if outcomes := p.columnsOf(outcome); outcomes != nil {
			matches = append(matches, slices.Concat(by, outcomes))
		}
		matches = append(matches, by)
	}
	customers := p.columnsOf(customer)
	anyLine := func(*Line) bool { return true }
	for _, by := range matches {
		p.pairEqual(slices.Concat(by, customers), anyLine, anyLine)
	}
	mayBeAnyone := func(line *Line) bool {
		return p.events || line.Aliases != "" ||
			slices.ContainsFunc(customers, func(c *column) bool { return c.isEmpty(line.Row) })
	}
	for i := 0; p.hasOwner && i < len(matches); i++ {
		p.pairEqual(matches[i], mayBeAnyone, anyLine)
		p.pairEqual(matches[i], anyLine, mayBeAnyone)
	}
}

func (p *pairing) columnsOf(r role) (columns []*column) {
	for i := range p.columns {
		if p.columns[i].role == r {
			columns = append(columns, &p.columns[i])
		}
	}
	return columns
}

// commonInputs returns the inputs that every line has, in the same form.
func (p *pairing) commonInputs() []*column {
	return slices.DeleteFunc(p.columnsOf(input), func(c *column) bool {
		lacks := func(line Line) bool { return c.isEmpty(line.Row) || c.isReduced(line.Row) }
		return slices.ContainsFunc(p.stored, lacks) || slices.ContainsFunc(p.incoming, lacks)
	})
}

// candidates groups the unpaired stored lines by their values in some columns.
func (p *pairing) candidates(by []*column, wanted func(*Line) bool) map[uint64][]int {
	groups := map[uint64][]int{}
	for i := range p.stored {
		if !p.taken[i] && wanted(&p.stored[i]) {
			hash := hashOf(by, &p.stored[i])
			groups[hash] = append(groups[hash], i)
		}
	}
	return groups
}

func hashOf(columns []*column, line *Line) (hash uint64) {
	for _, c := range columns {
		hash = c.hash(hash, line.Row)
	}
	return hash
}

// pairEqual pairs the wanted lines that describe the same sale and are equal in some columns.
func (p *pairing) pairEqual(by []*column, wantStored, wantIncoming func(*Line) bool) {
	if p.left == 0 {
		return
	}
	timeOf := func(line *Line) float64 {
		at, _ := p.Time(line.Row)
		return at
	}
	groups := p.candidates(by, wantStored)
	for _, group := range groups {
		slices.SortStableFunc(group,
			func(a, b int) int { return cmp.Compare(timeOf(&p.stored[a]), timeOf(&p.stored[b])) })
	}
	// In order of time, each line takes the earliest candidate, which leaves the most for the
	// others.
	var waiting []int
	for n := range p.incoming {
		if p.partners[n] == Unpaired && wantIncoming(&p.incoming[n]) {
			waiting = append(waiting, n)
		}
	}
	slices.SortStableFunc(waiting,
		func(a, b int) int { return cmp.Compare(timeOf(&p.incoming[a]), timeOf(&p.incoming[b])) })
	for _, n := range waiting {
		line := &p.incoming[n]
		hash := hashOf(by, line)
		group := groups[hash]
		at := timeOf(line)
		from := sort.Search(len(group), func(k int) bool {
			return timeOf(&p.stored[group[k]]) >= at-p.reach
		})
		for k := from; k < min(len(group), from+maxCandidates); k++ {
			candidate := &p.stored[group[k]]
			if timeOf(candidate) > at+p.reach {
				break
			}
			if p.SameSale(candidate, line) {
				p.take(group[k], n)
				groups[hash] = slices.Delete(group, k, k+1)
				break
			}
		}
	}
}

// pairSimilar gives each remaining incoming line the acceptable stored line with the most equal
// inputs.
func (p *pairing) pairSimilar(by []*column, accepts func(stored, incoming *Line) bool) {
	if p.left == 0 {
		return
	}
	groups := p.candidates(by, func(*Line) bool { return true })
	for n := range p.incoming {
		if p.partners[n] != Unpaired {
			continue
		}
		line := &p.incoming[n]
		hash := hashOf(by, line)
		group := groups[hash]
		best := Unpaired
		maxEqual := -1
		for k, i := range group[:min(len(group), maxCandidates)] {
			equal, _ := p.Agreement(&p.stored[i], line)
			if equal > maxEqual && accepts(&p.stored[i], line) {
				best = k
				maxEqual = equal
			}
		}
		if best != Unpaired {
			p.take(group[best], n)
			groups[hash] = slices.Delete(group, best, best+1)
		}
	}
}

func (p *pairing) take(stored, incoming int) {
	p.taken[stored] = true
	p.partners[incoming] = stored
	p.left--
}
