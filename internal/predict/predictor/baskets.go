package predictor

import (
	"fmt"
	"strconv"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/task"
)

// Ranker recommends items with data that only a node has.
type Ranker interface {
	// Rank returns the outputs "items" and "scores", with k entries for each row of the request,
	// unless it re-ranks. An error means that the request is invalid.
	Rank(q Request, k int, w *Warnings) ([]task.Tensor, error)
}

// rankedItems returns the k for a valid request's Ranker. A requested number is not limited to the
// size of the release's catalogue, because the node may sell more items.
func (r *Release) rankedItems(q Request) int {
	if q.Items == nil {
		return r.Outputs()[0].Width
	}
	k, _ := strconv.Atoi(fmt.Sprint(q.Items))
	return k
}

// NewRecommender combines a basket recommender's release with a node's purchases. See
// basket.Options for `local`.
func NewRecommender(m *model.Model, purchases *basket.Log, local bool) *basket.Recommender {
	view := basket.View
	if m.Problem() == schemas.Events {
		view = basket.ViewEvents
	}
	return basket.NewRecommender(view(m.Params, m.Network.Outputs()), purchases,
		basket.Options{Local: local, Repeats: m.Network.Repeats()})
}
