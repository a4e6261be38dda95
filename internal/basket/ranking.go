package basket

import "math"

// ranking keeps the k items with the highest scores, best first.
type ranking struct {
	// precedes, if not nil, orders the items of one score. Otherwise, the one that was offered
	// first ranks higher.
	precedes func(a, b int32) bool

	k      int
	floor  float32 // the lowest score of a full ranking, and otherwise `excluded`
	items  []int32
	scores []float32
}

// excluded is the score of an item that no ranking accepts.
var excluded = float32(math.Inf(-1))

func (r *ranking) reset(k int) { *r = ranking{r.precedes, k, excluded, r.items[:0], r.scores[:0]} }

func (r *ranking) full() bool { return len(r.items) == r.k }

func (r *ranking) offer(item int32, score float32) {
	if r.accepts(item, score) {
		r.insert(item, score)
	}
}

func (r *ranking) accepts(item int32, score float32) bool {
	return score > r.floor || score == r.floor && r.displacesLast(item)
}

// displacesLast reports whether a full ranking prefers an item to its last one, of the same score.
func (r *ranking) displacesLast(item int32) bool { return r.full() && r.winsTie(item, r.k-1) }

func (r *ranking) winsTie(item int32, rank int) bool {
	return r.precedes != nil && r.precedes(item, r.items[rank])
}

// insert adds an item that the ranking accepts.
func (r *ranking) insert(item int32, score float32) {
	if !r.full() {
		r.items, r.scores = append(r.items, 0), append(r.scores, 0)
	}
	items := r.items
	scores := r.scores[:len(items)]
	at := len(items) - 1
	for ; at > 0 && score > scores[at-1]; at-- {
		items[at], scores[at] = items[at-1], scores[at-1]
	}
	for ; at > 0 && score == scores[at-1] && r.winsTie(item, at-1); at-- {
		items[at] = items[at-1]
		scores[at] = score
	}
	items[at], scores[at] = item, score
	if r.full() {
		r.floor = r.scores[r.k-1]
	}
}
