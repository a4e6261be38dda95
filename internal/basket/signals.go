package basket

import (
	"math"
	"slices"
)

// Weights are the weights of a mixture's signals. Each signal sums to 1 over all items, unless it
// is empty.
type Weights struct {
	// Own weights the customer's earlier purchases. If it is negative, those items rank last.
	Own     float32
	Related float32 // the item-to-item model
	Local   float32 // recent popularity at this node
	Shared  float32 // popularity at all nodes
}

// maxVoters limits the items of a customer that the item-to-item model reads, to those with the
// highest weights. It bounds the time of a prediction.
const maxVoters = 128

// signals holds the scores of all items for one request.
type signals struct {
	model  Model
	items  *Items
	recent *popularity

	owned        []int32   // the customer's items
	baskets      int       // the number of the customer's baskets
	own, related []float32 // by item; `own` is positive for exactly the owned items
	// ownScale and relatedScale convert the two signals to shares.
	ownScale, relatedScale float32

	scores []float32 // by item; the result of mix
	best   ranking
}

// setHistory computes the signals that depend on a customer's lines.
func (s *signals) setHistory(lines []line, c *calendar) {
	for _, item := range s.owned {
		s.own[item] = 0
	}
	if n := s.items.Len(); len(s.own) < n {
		s.own, s.related, s.scores = make([]float32, n), make([]float32, n), make([]float32, n)
	}
	s.owned, s.baskets = s.owned[:0], 0
	time, newest, weight, total := math.NaN(), math.Inf(1), float32(0), 0.0
	for _, n := range slices.Backward(lines) {
		if !n.bought {
			continue
		}
		if n.time != time {
			age := c.age(n.time)
			time, newest, s.baskets = n.time, min(newest, age), s.baskets+1
			weight = float32(max(decay(age-newest, ownHalfLife), 1e-9))
		}
		if s.own[n.item] == 0 {
			s.owned = append(s.owned, n.item)
		}
		s.own[n.item], total = s.own[n.item]+weight, total+float64(weight)
	}
	s.ownScale = float32(inverse(total))
	s.best.reset(maxVoters)
	for _, item := range s.owned {
		if item < s.items.released {
			s.best.offer(item, s.own[item])
		}
	}
	// The square root keeps a weekly staple from drowning out the rest of the history.
	s.setRelated(s.best.items, func(item int32) float32 {
		return float32(math.Sqrt(float64(s.own[item])))
	})
}

func (s *signals) setRelated(items []int32, weight func(item int32) float32) {
	clear(s.related)
	for _, item := range items {
		s.model.vote(s.related, item, weight(item))
	}
	s.relatedScale = float32(inverse(clampAndSum(s.related)))
}

// demotion multiplies the scores of a customer's items if Weights.Own is negative.
const demotion = 1e-9

// withOwn adds the customer's own share of an item, which must be positive, to its other signals.
func (w Weights) withOwn(others, own float32) float32 {
	if w.Own < 0 {
		return others * demotion
	}
	return others + w.Own*own
}

// mix computes the scores of all items. An item that the model lacks is eligible only if `local` is
// true and the node has sold it.
func (s *signals) mix(w Weights, local bool) {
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
		if local && s.recent.baskets[item] > 0 {
			s.scores[item] = float32(recent * s.recent.weights[item])
		}
	}
	for _, item := range s.owned {
		s.scores[item] = w.withOwn(s.scores[item], s.own[item]*s.ownScale)
	}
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
	for item, score := range s.scores[:s.items.released] {
		s.best.offer(int32(item), score)
	}
	for _, item := range s.items.local {
		s.best.offer(item, s.scores[item])
	}
	return s.best.items
}
