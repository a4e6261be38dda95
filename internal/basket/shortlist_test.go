package basket

import (
	"math/rand/v2"
	"testing"
)

func TestShortlistScoresLikeARanking(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for n := range 4 * TopK {
		bought := &target{has: make([]bool, n)}
		var list shortlist
		var best ranking
		best.reset(TopK)
		scores := make([]float32, n)
		for i := range scores {
			scores[i] = float32(rng.IntN(6)) // many are equal
			best.offer(int32(i), scores[i])
			bought.has[i] = rng.IntN(3) == 0
			if bought.has[i] {
				list.hits = append(list.hits, i)
			}
		}
		relevant := len(list.hits)
		if got, want := list.ndcg(scores, relevant), bought.ndcg(best.items, relevant); got != want {
			t.Errorf("scores %v, hits %v: got %v, want %v", scores, list.hits, got, want)
		}
	}
}
