package basket

import (
	"math"
	"slices"

	"choir.example/internal/basket/catalogue"
)

// Weights are the weights of a mixture's signals. Each signal sums to 1 over all items, unless it
// is empty.
type Weights struct {
	// Own weights the customer's earlier purchases, adjusted for their items' recent demand. If it is
	// negative, those items rank last.
	Own      float32
	BuyAgain float32 // the same purchases without the adjustment
	Related  float32 // the item-to-item model
	Local    float32 // recent popularity at this node
	Shared   float32 // popularity at all nodes
}

// maxVoters limits the items of a customer that the item-to-item model reads, to those with the
// highest weights. It bounds the time of a prediction.
const maxVoters = 128

// signals holds the scores for one request. Only a few items have a signal other than popularity.
// They are the candidates, and the shelves supply the most popular of the others.
type signals struct {
	*shelves
	items *Items
	// personal is true if `recent` holds only the customer's own purchases. The federated popularity
	// then takes its place.
	personal bool
	// customerScale converts model.customers to shares.
	customerScale float64
	filter        catalogue.Matcher

	candidates   candidates
	owned        []int32 // the customer's items
	baskets      int     // the number of the customer's baskets
	related      related
	relatedScale float32

	// These are set by mix.
	blend blend
	local bool

	best, voters ranking
}

// begin starts a request on the given shelves, with a filter that may be nil.
func (s *signals) begin(on *shelves, filter *catalogue.Filter) {
	on.update()
	s.shelves = on
	s.filter = on.assortment.index.Matcher(filter)
	s.best.precedes = on.assortment.precedes
	s.candidates.reset(s.items.Len())
	s.owned = s.owned[:0]
	s.baskets = 0
}

// candidate returns an item's entry, and adds one if necessary. The pointer is valid until the next
// entry is added.
func (s *signals) candidate(item int32) *candidate {
	c := s.candidates.find(item)
	if c == nil {
		c = s.candidates.add(item)
		c.local = s.recent.weight(item)
		c.shared = s.model.share(item)
	}
	return c
}

// owns reports whether an item is one of the customer's.
func (s *signals) owns(item int32) bool {
	c := s.candidates.find(item)
	return c != nil && c.bought > 0
}

// setHistory finds the items in a customer's lines, and their time-decayed shares.
func (s *signals) setHistory(lines []line, c *calendar) {
	time, newest, weight := math.NaN(), math.Inf(1), float32(0)
	for _, n := range slices.Backward(lines) {
		if !n.bought {
			continue
		}
		if n.time != time {
			age := c.age(n.time)
			time, newest, s.baskets = n.time, min(newest, age), s.baskets+1
			weight = float32(max(decay(age-newest, ownHalfLife), 1e-9))
		}
		if !s.owns(n.item) {
			s.owned = append(s.owned, n.item)
		}
		s.candidate(n.item).bought += weight
	}
	s.normalise(func(c *candidate) *float32 { return &c.bought })
}

// normalise turns a signal of the customer's items into shares.
func (s *signals) normalise(signal func(*candidate) *float32) {
	total := 0.0
	for _, item := range s.owned {
		total += float64(*signal(s.candidate(item)))
	}
	for _, item := range s.owned {
		*signal(s.candidate(item)) /= float32(total)
	}
}

// forNextBasket derives the other signals from the history. Seasons end and items are delisted, so
// both follow each item's recent demand. That includes the node's own sales if `local` is true.
func (s *signals) forNextBasket(local bool) {
	w := Weights{Local: .7, Shared: .3}.allowing(local && !s.personal)
	floor := 1 / float64(s.items.released)
	recent := float64(w.Local) * inverse(s.recent.total)
	demand := func(c *candidate) float64 {
		return floor + recent*c.local + float64(w.Shared*c.shared)
	}
	s.voters.reset(maxVoters)
	for _, item := range s.owned {
		c := s.candidate(item)
		c.own = c.bought * float32(math.Sqrt(math.Sqrt(demand(c))))
		if item < s.items.released {
			s.voters.offer(item, c.bought)
		}
	}
	s.normalise(func(c *candidate) *float32 { return &c.own })
	for i, item := range s.voters.items {
		// The square root keeps a weekly staple from drowning out the rest of the history.
		s.related.vote(&s.model, item, float32(math.Sqrt(float64(s.voters.scores[i]))))
	}
	s.related.drain(func(item int32, sum float32) {
		c := s.candidate(item)
		// The model reflects the item's share over the whole training period.
		usual := floor + float64(s.model.customers[item])*s.customerScale
		c.related = sum * float32(math.Sqrt(demand(c)/usual))
	})
	s.scaleRelated()
}

// forItems sets the item-to-item signal to the items that go with the given ones.
func (s *signals) forItems(items []int32) {
	for _, item := range slices.Compact(slices.Sorted(slices.Values(items))) {
		s.related.vote(&s.model, item, 1)
	}
	s.related.drain(func(item int32, sum float32) { s.candidate(item).related = sum })
	s.scaleRelated()
}

// scaleRelated finds the scale of the item-to-item signal.
func (s *signals) scaleRelated() {
	total := 0.0
	for i := range s.candidates.list {
		total += float64(s.candidates.list[i].related)
	}
	s.relatedScale = float32(inverse(total))
}
