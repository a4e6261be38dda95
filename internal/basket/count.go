package basket

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"choir.example/internal/encoding/sparse"
)

const (
	// MaxCount is the largest number in a node's vector. No number is negative.
	MaxCount = 1<<23 - 1
	// maxCustomerItems limits the items of one customer that are counted, to the newest. It bounds
	// the work, and the influence of a shared account such as "walk-in".
	maxCustomerItems = 500
	// popularityUnit is the count of one new purchase in the federated popularity.
	popularityUnit = 16
	// maxRarePairs is the maximum number of pairs that a node proposes for one rare item.
	maxRarePairs = 16
)

// CountsLen returns the length of a node's vector; see sections.
func CountsLen(ids int) int { return 2*ids + triangle(min(ids, maxFrequent)) + sketchLen(ids) }

// sections divides a vector into each item's customers, each item's recent purchases, the customers
// of each pair of frequent items as a lower triangle, and a sketch of other pairs.
func sections[T any](v []T, ids int) (customers, recent, frequent, rare []T) {
	end := len(v) - sketchLen(ids)
	return v[:ids], v[ids : 2*ids], v[2*ids : end], v[end:]
}

func triangle(n int) int { return n * (n + 1) / 2 }

// lowerAt returns the position of an unordered pair in a lower triangle.
func lowerAt(i, j int) int { return triangle(max(i, j)) + min(i, j) }

// Count returns the node's vector for a round. The previous round's model m says which items are
// frequent, so the first round counts no pairs.
func (l *Log) Count(m Model) []int32 {
	if l.events != nil {
		return l.countEvents(m)
	}
	vector := make([]int32, CountsLen(m.ids()))
	held := l.holdout()
	l.count(sparse.Dense(vector), m, l.itemSets(held), held)
	return vector
}

// CountDevice is like Count, but writes to a vector of zeros and counts the whole log as one
// customer. A person with a guest id and an account must not count twice towards MinCustomers.
func (l *Log) CountDevice(vector *sparse.Builder, m Model) {
	held := l.holdout()
	l.count(vector, m, [][]int32{l.mergedItemSet(held)}, held)
}

func (l *Log) count(vector *sparse.Builder, m Model, sets [][]int32, held holdout) {
	for _, items := range sets {
		for _, item := range items {
			vector.Add(int(item), 1, MaxCount)
		}
	}
	l.countPopularity(vector, m.ids(), held)
	rare := sketchIn(vector, m.ids())
	for _, p := range m.countPairs(vector, sets) {
		rare.add(p.pair)
	}
}

func (l *Log) countPopularity(vector *sparse.Builder, ids int, held holdout) {
	recent, newest := make([]float64, ids), 0.0
	add := func(item int32, time float64) {
		weight := decay(l.calendar.age(time), sharedHalfLife)
		recent[item], newest = recent[item]+weight, max(newest, weight)
	}
	for customer, b := range l.baskets {
		for _, n := range b.lines[b.from:] {
			if l.trainsOn(customer, n, held) {
				add(n.item, n.time)
			}
		}
	}
	if l.events != nil {
		for visitor, e := range l.events.withItems {
			if l.countsEvent(visitor, e, held) {
				add(e.item, e.time)
			}
		}
	}
	for item, weight := range recent {
		if weight > 0 {
			vector.Set(ids+item, int32(min(math.Round(popularityUnit*weight*inverse(newest)), MaxCount)))
		}
	}
}

func (l *Log) trainsOn(customer float64, n line, held holdout) bool {
	return n.bought && n.use == Train && !held.has(customer, n.time) && n.item < l.Items.released
}

// itemSets returns the distinct items that each customer contributes to the counts.
func (l *Log) itemSets(held holdout) (sets [][]int32) {
	seenBy, items := make([]int, l.Items.released), []int32(nil)
	for customer, lines := range l.buyers {
		items = items[:0]
		for _, n := range slices.Backward(lines) {
			if len(items) < maxCustomerItems && l.trainsOn(customer, n, held) &&
				seenBy[n.item] <= len(sets) {
				items, seenBy[n.item] = append(items, n.item), len(sets)+1
			}
		}
		sets = append(sets, slices.Clone(items))
	}
	return sets
}

// mergedItemSet returns the newest distinct items of all customers together.
func (l *Log) mergedItemSet(held holdout) []int32 {
	bought := map[int32]float64{} // the time of each item's last purchase
	for customer, lines := range l.customers.Events {
		for _, n := range lines {
			if last, ok := bought[n.item]; l.trainsOn(customer, n, held) && (!ok || n.time > last) {
				bought[n.item] = n.time
			}
		}
	}
	items := slices.SortedFunc(maps.Keys(bought), func(a, b int32) int {
		return cmp.Or(cmp.Compare(bought[b], bought[a]), cmp.Compare(a, b))
	})
	return items[:min(len(items), maxCustomerItems)]
}

// countPairs counts the pairs of frequent items, and returns the rare pairs for the sketch.
func (m Model) countPairs(vector *sparse.Builder, sets [][]int32) []scoredPair {
	rank := m.ranks()
	var ranks []int
	for _, items := range sets {
		ranks = ranks[:0]
		for _, item := range items {
			if rank[item] >= 0 {
				ranks = append(ranks, rank[item])
			}
		}
		slices.Sort(ranks)
		for i, a := range ranks {
			row := 2*m.ids() + triangle(a)
			for _, b := range ranks[:i+1] {
				vector.Add(row+b, 1, MaxCount)
			}
		}
	}
	return m.rarePairs(sets, rank, sketchIn(vector, m.ids()).capacity())
}

// scoredPair is a pair with the number of standard deviations by which its count exceeds chance.
type scoredPair struct {
	pair
	score float32
}

func strongerFirst(p, q scoredPair) int {
	return cmp.Or(cmp.Compare(q.score, p.score), cmp.Compare(p.key(), q.key()))
}

// rarePairs returns a node's strongest pairs that include a rare item, which has rank -1. The node
// gets the share of the sketch's capacity that it has of all purchases, so the sum of all sketches
// can be decoded.
func (m Model) rarePairs(sets [][]int32, rank []int, capacity int) (pairs []scoredPair) {
	buyers, own, all := make([][]int32, m.ids()), 0.0, m.allCustomers()
	for customer, items := range sets {
		for _, item := range items {
			if m.customers[item] > 0 {
				buyers[item], own = append(buyers[item], int32(customer)), own+1
			}
		}
	}
	rare := 0
	for item := range buyers {
		if rank[item] < 0 && buyers[item] != nil {
			rare++
		}
	}
	pairs = make([]scoredPair, 0, rare*maxRarePairs) // growing it would double the peak memory
	counts, best := make([]int32, m.ids()), ranking{}
	var others []int32
	for a := range int32(m.ids()) {
		if rank[a] >= 0 {
			continue
		}
		total := 0.0
		others = others[:0]
		for _, customer := range buyers[a] {
			for _, b := range sets[customer] {
				if b == a || m.customers[b] <= 0 {
					continue
				}
				if counts[b] == 0 {
					others = append(others, b)
				}
				counts[b], total = counts[b]+1, total+1
			}
		}
		best.reset(maxRarePairs)
		for _, b := range others {
			expected := total * float64(m.customers[b]) / all
			best.offer(b, float32((float64(counts[b])-expected)/math.Sqrt(expected+1)))
		}
		for i, b := range best.items {
			pairs = append(pairs, scoredPair{pair{min(a, b), max(a, b), counts[b]}, best.scores[i]})
		}
		for _, b := range others {
			counts[b] = 0
		}
	}
	// Two rare items may both have proposed their pair.
	slices.SortFunc(pairs, func(p, q scoredPair) int {
		return cmp.Or(cmp.Compare(p.key(), q.key()), strongerFirst(p, q))
	})
	pairs = slices.CompactFunc(pairs, func(p, q scoredPair) bool { return p.pair == q.pair })
	slices.SortFunc(pairs, strongerFirst)
	return pairs[:min(len(pairs), m.shareOf(capacity, own))]
}
