package basket

import (
	"cmp"
	"slices"
)

// engineShare is the probability that a search engine's order contributes to a re-ranking, beside
// the recommender's own. It is fixed, because a log has no result lists to fit it on.
const engineShare = .5

// Rerank orders the results of a search engine, of which the unknown ones have id 0. It
// returns the positions of all candidates, best first, and their shares of the scores.
//
// The engine's order takes the place of popularity, so it is kept if nothing is known about the
// visitor and the words. That order is also the baseline. Candidates that are excluded, unavailable
// or filtered out come last, with share 0. The log must be an event log.
func (r *Recommender) Rerank(q Query, candidates []int32) (order []int, shares []float64) {
	s := r.events
	local := r.begin(&q)
	candidates = s.assortment.current(candidates)
	w := *r.prepareEvents(q, local)
	all := s.example(0, 0).all
	scale := inverse(float64(w.dot(termsOf(&all))))
	if q.Baseline {
		scale = 0
	}
	for _, g := range [...]signal{sharedPopular, localPopular} {
		w[g], w[seen+g] = 0, 0
	}
	s.score(&w, local)
	harmonic := 0.0
	for i := range candidates {
		harmonic += 1 / float64(i+1)
	}
	scores := make([]float64, len(candidates))
	for i, item := range candidates {
		scores[i] = engineShare/harmonic/float64(i+1) + scale*float64(max(s.scored(item).score, 0))
	}
	for _, item := range candidates {
		s.scored(item).score = 0
	}
	r.applyExclusions(q)
	total := 0.0
	for i, item := range candidates {
		if item != 0 && s.scored(item).score == excluded || !s.passes(item) {
			scores[i] = 0
		}
		order, total = append(order, i), total+scores[i]
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(scores[b], scores[a]) })
	for _, i := range order {
		shares = append(shares, scores[i]*inverse(total))
	}
	return order, shares
}
