package basket

import (
	"cmp"
	"slices"

	"choir.example/internal/encoding/sparse"
)

const (
	// nearbySteps is the largest number of steps between two items that are near each other. Further
	// events of the same item are no step.
	nearbySteps = 5
	// maxFrequentEvents is the number of items for which nodes send the counts of all pairs.
	maxFrequentEvents = 1024
)

// EventCountsLen is CountsLen for an event log; see eventSections.
func EventCountsLen(ids int) int {
	n := min(ids, maxFrequentEvents)
	return 2*ids + n*n + triangle(n) + sketchLenFor(ids-maxFrequentEvents)
}

// eventSections returns the offsets in a node's vector, after those that it shares with baskets, of:
// a square with the visitors who went from one frequent item directly to another; a lower triangle
// with those who had two frequent items nearby; and a sketch of other pairs. In the sketch, a step
// from a to b is the pair (a, ids+b).
func eventSections(ids int) (after, nearby, rare int) {
	n := min(ids, maxFrequentEvents)
	return 2 * ids, 2*ids + n*n, 2*ids + n*n + triangle(n)
}

// paths holds the items that visitors contribute to the counts.
type paths struct {
	items    []int32 // of each visit in order, with zeros between visits
	visitors []int32 // for each of `items`; they start at 1, and never decrease
	// The positions of item a are at[starts[a]:starts[a+1]], in increasing order.
	at, starts []int32
}

// paths returns the newest maxCustomerItems steps of each visitor.
func (l *Log) paths(held holdout) *paths {
	x, p, visitor := l.events, &paths{}, int32(0)
	add := func(item int32) {
		p.items, p.visitors = append(p.items, item), append(p.visitors, visitor)
	}
	add(0)
	for id := range int32(len(x.visits)) {
		visits := []int32{id}
		if v := &x.visits[id]; v.signedIn {
			if x.customers[v.visitor][0] != id {
				continue
			}
			visits = x.newestFirst(x.customers[v.visitor], endOfTime)
		}
		left := maxCustomerItems
		visitor++
		for _, id := range visits {
			v := &x.visits[id]
			from := len(p.items)
			for _, e := range slices.Backward(x.byVisit.Of(id)) {
				if left > 0 && l.countsEvent(v.visitor, e, held) && e.item != p.items[len(p.items)-1] {
					add(e.item)
					left--
				}
			}
			slices.Reverse(p.items[from:])
			if len(p.items) > from {
				add(0)
			}
		}
	}
	p.locate(l.Items.released)
	return p
}

func (l *Log) countsEvent(visitor float64, e event, held holdout) bool {
	return !e.isSearch() && e.use == Train && !held.has(visitor, e.time) && e.item < l.Items.released
}

func (p *paths) locate(ids int32) {
	p.at, p.starts = make([]int32, len(p.items)), make([]int32, ids+2)
	for _, item := range p.items {
		p.starts[item+2]++
	}
	for i := 1; i < len(p.starts); i++ {
		p.starts[i] += p.starts[i-1]
	}
	for i, item := range p.items {
		p.at[p.starts[item+1]] = int32(i)
		p.starts[item+1]++
	}
}

// visitorTally counts the distinct visitors of items, who must arrive in increasing order.
type visitorTally struct {
	counts, last []int32 // by item
	items        []int32 // those with a positive count
}

func newVisitorTally(ids int) *visitorTally {
	return &visitorTally{counts: make([]int32, ids), last: make([]int32, ids)}
}

func (t *visitorTally) add(item, visitor int32) {
	if t.counts[item] == 0 {
		t.items = append(t.items, item)
	}
	if t.last[item] != visitor {
		t.counts[item], t.last[item] = t.counts[item]+1, visitor
	}
}

// drain yields the counts, and resets them.
func (t *visitorTally) drain(yield func(item, visitors int32) bool) {
	for _, item := range t.items {
		yield(item, min(t.counts[item], MaxCount))
		t.counts[item], t.last[item] = 0, 0
	}
	t.items = t.items[:0]
}

// tallyPairs counts the items directly after a, and those near it that have a larger id.
func (p *paths) tallyPairs(a int32, after, nearby *visitorTally) {
	for _, at := range p.at[p.starts[a]:p.starts[a+1]] {
		if next := p.items[at+1]; next != 0 {
			after.add(next, p.visitors[at])
		}
		for _, step := range [...]int32{-1, 1} {
			for d := int32(1); d <= nearbySteps && p.items[at+d*step] != 0; d++ {
				if b := p.items[at+d*step]; b > a {
					nearby.add(b, p.visitors[at])
				}
			}
		}
	}
}

// countEvents is Log.Count for an event log.
func (l *Log) countEvents(m Model) []int32 {
	ids, held := m.ids(), l.holdout()
	vector, p := make([]int32, EventCountsLen(ids)), l.paths(held)
	visitors, own := newVisitorTally(ids), 0.0
	for i, item := range p.items {
		if item != 0 {
			visitors.add(item, p.visitors[i])
		}
	}
	for item, n := range visitors.drain {
		vector[item] = n
		if m.customers[item] > 0 {
			own += float64(n)
		}
	}
	l.countPopularity(sparse.Dense(vector), ids, held)

	afterAt, nearbyAt, rareAt := eventSections(ids)
	rest := sketch{sparse.Dense(vector), rareAt, len(vector) - rareAt}
	rare := commonPairs{limit: m.shareOf(rest.capacity(), own)}
	rare.pairs = make([]pair, 0, 2*rare.limit)
	rank, n := m.ranks(), min(ids, maxFrequentEvents)
	after, nearby := visitors, newVisitorTally(ids)
	for a := range int32(ids) {
		if m.customers[a] <= 0 {
			continue
		}
		p.tallyPairs(a, after, nearby)
		for b, count := range after.drain {
			if i, j := rank[a], rank[b]; min(i, j) >= 0 {
				vector[afterAt+i*n+j] = count
			} else if m.customers[b] > 0 {
				rare.offer(pair{a, int32(ids) + b, count})
			}
		}
		for b, count := range nearby.drain {
			if i, j := rank[a], rank[b]; min(i, j) >= 0 {
				vector[nearbyAt+lowerAt(i, j)] = count
			} else if m.customers[b] > 0 {
				rare.offer(pair{a, b, count})
			}
		}
	}
	for _, p := range rare.trim() {
		rest.add(p)
	}
	return vector
}

// commonPairs keeps the pairs with the most visitors. All nodes break ties in the same way, so that
// a pair with one visitor at each node can reach MinCustomers.
type commonPairs struct {
	limit int
	pairs []pair
	least pair // once pairs were dropped, the last one that was kept
}

func moreCommon(p, q pair) int {
	if p.count != q.count {
		return cmp.Compare(q.count, p.count)
	}
	return cmp.Compare(p.hash(cellsPerPair+1), q.hash(cellsPerPair+1))
}

func (c *commonPairs) offer(p pair) {
	if c.limit > 0 && moreCommon(p, c.least) < 0 {
		if c.pairs = append(c.pairs, p); len(c.pairs) >= 2*c.limit {
			c.trim()
		}
	}
}

func (c *commonPairs) trim() []pair {
	if len(c.pairs) > c.limit {
		slices.SortFunc(c.pairs, moreCommon)
		c.pairs, c.least = c.pairs[:c.limit], c.pairs[c.limit-1]
	}
	return c.pairs
}
