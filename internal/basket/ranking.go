package basket

import "math"

// ranking keeps the k items with the highest scores, best first. Of two items with the same score,
// the one that was offered first ranks higher.
type ranking struct {
	k      int
	floor  float32 // the score that an item must exceed
	items  []int32
	scores []float32
}

// excluded is the score of an item that no ranking accepts.
var excluded = float32(math.Inf(-1))

func (r *ranking) reset(k int) { *r = ranking{k, excluded, r.items[:0], r.scores[:0]} }

func (r *ranking) offer(item int32, score float32) {
	if score > r.floor {
		r.insert(item, score)
	}
}

func (r *ranking) insert(item int32, score float32) {
	if len(r.items) < r.k {
		r.items, r.scores = append(r.items, 0), append(r.scores, 0)
	}
	at := len(r.items) - 1
	for ; at > 0 && score > r.scores[at-1]; at-- {
		r.items[at], r.scores[at] = r.items[at-1], r.scores[at-1]
	}
	r.items[at], r.scores[at] = item, score
	if len(r.items) == r.k {
		r.floor = r.scores[r.k-1]
	}
}
