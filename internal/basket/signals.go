package basket

import (
	"math"
	"slices"

	"choir.example/internal/kernel"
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

// signals holds the scores of all items for one request.
type signals struct {
	model  Model
	items  *Items
	recent *popularity
	// personal is true if `recent` holds only the customer's own purchases. The federated popularity
	// then takes its place.
	personal bool
	// customerScale converts model.customers to shares.
	customerScale float64

	owned   []int32 // the customer's items
	baskets int     // the number of the customer's baskets
	// These are indexed by item. `bought` is positive for exactly the owned items, and `own` is valid
	// only for them. Both are shares, whereas `related` must be multiplied by relatedScale.
	bought, own, related []float32
	relatedScale         float32

	scores []float32 // by item; the result of mix
	best   ranking
}

// setHistory finds the items in a customer's lines, and their time-decayed shares.
func (s *signals) setHistory(lines []line, c *calendar) {
	for _, item := range s.owned {
		s.bought[item] = 0
	}
	if n := s.items.Len(); len(s.bought) < n {
		s.bought, s.own = make([]float32, n), make([]float32, n)
		s.related, s.scores = make([]float32, n), make([]float32, n)
	}
	s.owned, s.baskets = s.owned[:0], 0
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
		if s.bought[n.item] == 0 {
			s.owned = append(s.owned, n.item)
		}
		s.bought[n.item] += weight
	}
	normalise(s.bought, s.owned)
}

func normalise(scores []float32, items []int32) {
	total := 0.0
	for _, item := range items {
		total += float64(scores[item])
	}
	for _, item := range items {
		scores[item] /= float32(total)
	}
}

// forNextBasket derives the other signals from the history. Seasons end and items are delisted, so
// both follow each item's recent demand. That includes the node's own sales if `local` is true.
func (s *signals) forNextBasket(local bool) {
	w := Weights{Local: .7, Shared: .3}.allowing(local && !s.personal)
	floor := 1 / float64(s.items.released)
	recent := float64(w.Local) * inverse(s.recent.total)
	demand := func(item int32) float64 {
		return floor + recent*s.recent.weights[item] + float64(w.Shared*s.model.share(item))
	}
	s.best.reset(maxVoters)
	for _, item := range s.owned {
		s.own[item] = s.bought[item] * float32(math.Sqrt(math.Sqrt(demand(item))))
		if item < s.items.released {
			s.best.offer(item, s.bought[item])
		}
	}
	normalise(s.own, s.owned)
	clear(s.related)
	for _, item := range s.best.items {
		// The square root keeps a weekly staple from drowning out the rest of the history.
		s.model.vote(s.related, item, float32(math.Sqrt(float64(s.bought[item]))))
	}
	for item, score := range s.related {
		if score > 0 {
			// The model reflects the item's share over the whole training period.
			usual := floor + float64(s.model.customers[item])*s.customerScale
			s.related[item] *= float32(math.Sqrt(demand(int32(item)) / usual))
		}
	}
	s.relatedScale = float32(inverse(clampAndSum(s.related[:s.items.released])))
}

// forItems sets the item-to-item signal to the items that go with the given ones.
func (s *signals) forItems(items []int32) {
	clear(s.related)
	for _, item := range slices.Compact(slices.Sorted(slices.Values(items))) {
		s.model.vote(s.related, item, 1)
	}
	s.relatedScale = float32(inverse(clampAndSum(s.related)))
}

// demotion multiplies the scores of a customer's items if Weights.Own is negative.
const demotion = 1e-9

// withOwn adds the customer's own shares of one of their items to its other signals.
func (w Weights) withOwn(others, own, bought float32) float32 {
	if w.Own < 0 {
		return others * demotion
	}
	return others + w.Own*own + w.BuyAgain*bought
}

// mix computes the scores of all items. An item that the model lacks is eligible only if `local` is
// true and the customer may see it.
func (s *signals) mix(w Weights, local bool) {
	w = w.allowing(!s.personal)
	related, recent := w.Related*s.relatedScale, float64(w.Local)*inverse(s.recent.total)
	n := s.model.ids()
	scores, votes, sold := s.scores[:n], s.related[:n], s.recent.weights[:n]
	for item, shared := range s.model.popularity {
		scores[item] = related*votes[item] + float32(recent*sold[item]) + w.Shared*shared
	}
	for item := range s.items.first {
		scores[item] = excluded
	}
	for _, item := range s.items.local {
		s.scores[item] = excluded
		if local && s.recent.baskets[item] > 0 && s.maySee(item) {
			s.scores[item] = float32(recent * s.recent.weights[item])
		}
	}
	for _, item := range s.owned {
		s.scores[item] = w.withOwn(s.scores[item], s.own[item], s.bought[item])
	}
}

// maySee reports whether an item that the model lacks may be shown to the customer.
func (s *signals) maySee(item int32) bool {
	return s.bought[item] > 0 || s.recent.unlisted.suffices(item) && !s.items.private[item]
}

func (s *signals) exclude(items []int32) {
	for _, item := range items {
		s.scores[item] = excluded
	}
}

// top returns the k items with the highest scores. The result is valid until the next call of a
// method of s. Ties do not depend on the order in which rows were added.
func (s *signals) top(k int) []int32 {
	s.best.reset(k)
	const step = 128 // most such runs of items have no score that is high enough
	for from := int32(0); from < s.items.released; from += step {
		run := s.scores[from:min(from+step, s.items.released)]
		if kernel.Max(run) <= s.best.floor {
			continue
		}
		for i, score := range run {
			s.best.offer(from+int32(i), score)
		}
	}
	for _, item := range s.items.local {
		s.best.offer(item, s.scores[item])
	}
	return s.best.items
}
