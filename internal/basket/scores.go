package basket

import (
	"math"

	"choir.example/internal/basket/catalogue"
)

// demotion multiplies the scores of a customer's items if Weights.Own is negative.
const demotion = 1e-9

// withOwn adds the customer's own shares of one of their items to its other signals.
func (w Weights) withOwn(others, own, bought float32) float32 {
	if w.Own < 0 {
		return others * demotion
	}
	return others + w.Own*own + w.BuyAgain*bought
}

// mix computes the scores of the candidates. Any other item's score is its popularity, by s.blend.
// Unless `local` is true, only the items that the model or the catalogue lists are eligible.
func (s *signals) mix(w Weights, local bool) {
	w = w.allowing(!s.personal)
	s.blend = blend{float64(w.Local) * inverse(s.recent.total), w.Shared}
	s.local = local
	related := w.Related * s.relatedScale
	first, released := s.items.first, s.items.released
	for i := range s.candidates.list {
		c := &s.candidates.list[i]
		if c.item >= first && c.item < released { // the usual case needs no call
			c.visible = true
			c.score = s.blend.of(c.local, c.shared)
		} else {
			s.scorePopularity(c)
		}
		c.score += related * c.related
		if c.bought > 0 {
			c.score = w.withOwn(c.score, c.own, c.bought)
		}
	}
}

func (s *signals) scorePopularity(c *candidate) {
	c.visible = c.item >= s.items.first && (c.item < s.items.released || s.maySee(c))
	c.score = excluded
	if c.visible {
		c.score = s.blend.of(c.local, c.shared)
	}
}

// maySee reports whether an item that the model lacks may be shown to the customer.
func (s *signals) maySee(c *candidate) bool {
	switch {
	case s.assortment.lists(c.item):
		return true
	case !s.local || c.item >= catalogueIDs:
		return false
	}
	return c.visited || s.recent.baskets[c.item] > 0 && (c.bought > 0 || s.supports(c.item))
}

// scored is like signals.candidate, but is for use after mix.
func (s *signals) scored(item int32) *candidate {
	c := s.candidates.find(item)
	if c == nil {
		c = s.candidate(item)
		s.scorePopularity(c)
	}
	return c
}

func (s *signals) exclude(items ...int32) {
	for _, item := range items {
		s.scored(item).score = excluded
	}
}

// total returns the sum of the scores of all eligible items, whatever the request's filter.
func (s *signals) total() float64 {
	total := s.blend.local*s.offered.sum.local + float64(s.blend.shared)*s.offered.sum.shared
	for i := range s.candidates.list {
		c := &s.candidates.list[i]
		total += s.eligibleScore(c)
		if s.offered.has(c.item) {
			total -= float64(s.blend.of(c.local, c.shared))
		}
	}
	return total
}

// eligibleScore returns 0 for an item that is excluded or unavailable.
func (s *signals) eligibleScore(c *candidate) float64 {
	if !s.assortment.index.Available(s.assortment.slot(c.item)) {
		return 0
	}
	return float64(max(c.score, 0))
}

// top returns the k available items with the highest scores, as if it had scored all items of the
// log. The result is valid until the next call of a method of s.
func (s *signals) top(k int) []int32 {
	s.best.reset(k)
	for i := range s.candidates.list {
		if c := &s.candidates.list[i]; c.score >= s.best.floor { // few need the call
			s.offer(c)
		}
	}
	q := search{blend: s.blend, below: s.items.released, best: &s.best, found: s.offerNew}
	if s.local {
		q.below = math.MaxInt32
	}
	s.search(&q, &s.filter)
	return s.best.items
}

// topOf is like top for the given items only. It also returns the sum of their scores.
func (s *signals) topOf(k int, items []int32) (best []int32, total float64) {
	s.best.reset(k)
	for _, item := range items {
		c := s.scored(item)
		s.offer(c)
		total += s.eligibleScore(c)
		c.score = excluded // the list may repeat it
	}
	return s.best.items, total
}

func (s *signals) offer(c *candidate) {
	if s.best.accepts(c.item, c.score) && s.passes(c.item) {
		s.best.insert(c.item, c.score)
	}
}

// offerNew offers an item, unless it is a candidate and has therefore been offered.
func (s *signals) offerNew(item int32) {
	if s.candidates.find(item) == nil && s.passes(item) {
		s.best.insert(item, s.scored(item).score)
	}
}

// passes reports whether an item is available and passes the request's filter.
func (s *signals) passes(item int32) bool { return s.filter.Passes(s.assortment.slot(item)) }

// fill completes the result of top to k items, with those of the catalogue that have no score.
func (s *signals) fill(items []int32, k int) []int32 {
	if len(items) == k {
		return items
	}
	s.filter.All(func(slot catalogue.Slot) bool {
		if item := s.assortment.item(slot); s.candidates.find(item) == nil {
			items = append(items, s.scored(item).item)
		}
		return len(items) < k
	})
	return items
}
