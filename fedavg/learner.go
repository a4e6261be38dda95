package fedavg

import (
	"fmt"
	"slices"

	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// learner is how a training round learns: by gradients, by their noised sum, or by a tally of the
// model's family.
type learner interface {
	// shape describes the round's updates, without evaluations and without their encoding.
	shape() Shape
	// clientUpdate makes a node's update, after Client.begin.
	clientUpdate(c *Client, w *Work) (*Update, error)
	// changed returns the parts of that update's vectors that may differ from zero.
	changed(c *Client) []model.Range
	// serverUpdate returns the next model.
	serverUpdate(global []float32, state [][]float32, c Counted) ([]float32, error)
}

func (a *Algorithm) learner(round uint64) learner {
	if t := a.tally(round); t != nil {
		return tallyLearner{t}
	}
	if mechanism.SharesNoise(a.Privacy) {
		return sharedNoiseLearner{gradientLearner{a}}
	}
	return gradientLearner{a}
}

func (a *Algorithm) tally(round uint64) family.Tally {
	if a.Network == nil { // most strategies need none on the server
		return nil
	}
	return family.ForTraining(a.Network.Family(), a.Coarse).Tally(family.RoundInRun(round, a.Began),
		a.Recount)
}

// Counts reports whether nodes count in a training round, from 1, instead of training.
func (a *Algorithm) Counts(round uint64) bool { return a.tally(round) != nil }

// ShapeIn describes the updates of a training round, without their evaluations.
func (a *Algorithm) ShapeIn(round uint64) Shape {
	s := a.learner(round).shape()
	s.Sparse, s.Coded = a.Sparse, a.Adaptive
	return s
}

// gradientLearner learns by the algorithm's strategy and robust rule.
type gradientLearner struct{ *Algorithm }

func (g gradientLearner) shape() Shape                  { return g.Shape() }
func (gradientLearner) changed(c *Client) []model.Range { return c.changed }

func (g gradientLearner) clientUpdate(c *Client, w *Work) (*Update, error) {
	copy(c.local.Params, c.local.Global)
	if err := g.Strategy.Local(&c.local); err != nil {
		return nil, err
	}
	return c.encode(w.Seed)
}

func (g gradientLearner) serverUpdate(
	global []float32, state [][]float32, c Counted,
) ([]float32, error) {
	return g.combineGradients(global, state, c, func(i int) float64 { return g.GridOf(i).Step() })
}

// tallyLearner learns from the plain sum of one vector of each node.
type tallyLearner struct{ family.Tally }

func (t tallyLearner) shape() Shape {
	return Shape{Vectors: []int{t.Len()}, WeightCap: 1}
}
func (t tallyLearner) changed(*Client) []model.Range { return []model.Range{{To: t.Len()}} }

func (t tallyLearner) clientUpdate(c *Client, w *Work) (_ *Update, err error) {
	var vector []int32
	if w.Source != nil {
		vector, err = t.ContributeFrom(w.Global, w.Source, w.Cache)
	} else {
		vector, err = t.Contribute(w.Global, w.X, w.Y, w.Cache)
	}
	if err != nil {
		return nil, fmt.Errorf("count: %w", err)
	}
	c.saturated = 0
	return &Update{Vectors: [][]int32{vector}, Weight: 1}, nil
}

func (t tallyLearner) serverUpdate(global []float32, _ [][]float32, c Counted) ([]float32, error) {
	if s := c.Sum; s.Count == 0 || len(s.Vectors) != 1 || len(s.Vectors[0]) != t.Len() {
		return nil, fmt.Errorf("combine: the sum is not a table of %d counts", t.Len())
	}
	next := slices.Clone(global)
	t.Advance(next, c.Sum.Vectors[0])
	return next, nil
}
