package basket

import (
	"cmp"
	"slices"
)

// engineShare is the probability that a search engine's order contributes to a re-ranking, beside
// the recommender's own. It is fixed, because a log has no result lists to fit it on.
const engineShare = .5

// Rerank orders the results of a search engine, of which those that the log lacks have id 0. It
// returns the positions of all candidates, best first, and their shares of the scores.
//
// The engine's order takes the place of popularity, so it is kept if nothing is known about the
// visitor and the words. Excluded candidates come last, with share 0. The log must be an event log.
func (r *Recommender) Rerank(q Query, candidates []int32) (order []int, shares []float64) {
	s, local := r.events, r.Local && !q.SharedOnly
	w := *r.prepareEvents(q, local)
	all := s.example(0, 0).all
	scale := inverse(float64(w.dot(&all)))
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
		scores[i] = engineShare/harmonic/float64(i+1) + scale*float64(max(s.scores[item], 0))
	}
	clear(s.scores)
	r.applyExclusions(q)
	total := 0.0
	for i, item := range candidates {
		if item != 0 && s.scores[item] == excluded {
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
