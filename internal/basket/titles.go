package basket

import "choir.example/internal/basket/catalogue"

const (
	// titleShare is the share of the scores that new items get for their titles. It is fixed,
	// because a log has no events to fit it on. Larger shares, and shares for all items, lowered
	// NDCG.
	titleShare = .03
	// maxTitles is the number of a request's last items whose titles are read.
	maxTitles = 3
)

// scoreTitles divides a score among the new items whose titles resemble those of the given items,
// by their cubed cosines. It must follow mix and the exclusions.
//
// An item is new if the model has no customers for it. That does not depend on the node's rows, so
// the signal reveals none.
func (s *signals) scoreTitles(given []int32, score float64) {
	a := s.assortment
	isNew := func(slot catalogue.Slot) bool {
		item := a.item(slot)
		if item < s.items.released && s.model.customers[item] > 0 || !s.filter.Passes(slot) {
			return false
		}
		c := s.candidates.find(item)
		return c == nil || c.score != excluded
	}
	var matches []catalogue.Match
	for _, item := range given[max(len(given)-maxTitles, 0):] {
		if a.lists(item) {
			matches = append(matches, a.index.Similar(a.slot(item), isNew)...)
		}
	}
	cube := func(m catalogue.Match) float64 { return float64(m.Cosine * m.Cosine * m.Cosine) }
	total := 0.0
	for _, m := range matches {
		total += cube(m)
	}
	for _, m := range matches {
		s.scored(a.item(m.Slot)).score += float32(score * cube(m) * inverse(total))
	}
}
