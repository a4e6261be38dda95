package recommend

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/model"
)

// ErrNotAll is returned for an architecture that cannot score all items at once.
var ErrNotAll = errors.New("the architecture cannot score all items at once")

// Scorer computes a user's score for every item, with a network that was trained on only a few
// items per example. If [Pairs] built the training examples, the Scorer runs the network once per
// item. If [Ranked] built them, the Scorer compiles a wider network that has the same parameters
// and scores all items at once.
type Scorer struct {
	pairs   bool
	items   int
	network *model.Network
}

// Compile prepares the network that is used for scoring. spec and network describe the trained
// model.
func (s *Scorer) Compile(spec model.Spec, network *model.Network) error {
	s.network = network
	if s.pairs {
		return nil
	}
	learnt, all := oneToN(spec.Input[0]-1), oneToN(s.items)
	wide := model.Spec{Input: []int{1 + s.items}, Layers: slices.Clone(spec.Layers), Loss: spec.Loss}
	for i := range wide.Layers {
		if slices.Equal(wide.Layers[i].Columns, learnt) {
			wide.Layers[i].Columns = all
		}
	}
	var err error
	if s.network, err = wide.Compile(); err != nil {
		return fmt.Errorf("score all %d items: %w", s.items, err)
	}
	if s.network.Size() != network.Size() || s.network.Outputs() != s.items {
		return ErrNotAll
	}
	return nil
}

// oneToN returns the integers 1 to n.
func oneToN(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = 1 + i
	}
	return all
}

// Predictor returns a predictor that computes scores with the given parameters.
func (s *Scorer) Predictor(params []float32) *model.Predictor {
	return model.NewPredictor(s.network, params)
}

// example builds the network input that pairs the given user with every item.
func (s *Scorer) example(user float32) []float32 {
	x := make([]float32, 0, 2*s.items)
	if !s.pairs {
		x = append(x, user)
	}
	for item := range s.items {
		if s.pairs {
			x = append(x, user)
		}
		x = append(x, float32(item))
	}
	return x
}

// Ranks returns the rank of each user's next item among all items that the user does not already
// have; 1 is best. s may be nil if the network outputs a score for every item.
func (s *Scorer) Ranks(p *model.Predictor, q *Queries) ([]int, error) {
	ranks, scores := make([]int, len(q.Y)), make([]float32, q.Classes)
	width := len(q.X) / len(q.Y)
	for i, y := range q.Y {
		x := q.X[i*width:][:width]
		if s != nil {
			x = s.example(x[0])
		}
		p.Predict(x, scores)
		// Exclude the user's earlier items from the ranking. Also exclude id 0, which is padding
		// and not an item.
		seen := append([]int32{0}, q.Seen[i]...)
		var err error
		if ranks[i], err = model.Rank(scores, int(y), seen); err != nil {
			return nil, fmt.Errorf("user %d: %w", i, err)
		}
	}
	return ranks, nil
}
