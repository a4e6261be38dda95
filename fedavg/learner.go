package fedavg

import (
	"fmt"
	"slices"

	"choir.example/internal/encoding/sparse"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// learner implements one kind of training round, both on the node and on the server. There are
// three kinds: nodes train by gradient descent, send a noisy sum of gradients, or send a tally. A
// tally is a vector of counts, such as the histograms for a tree model.
type learner interface {
	// shape returns the vector lengths and limits that the round's updates must follow. It does not
	// cover their evaluation results or their encoding.
	shape() Shape
	// clientUpdate computes a node's update. Client.begin must be called first.
	clientUpdate(c *Client, w *Work) (*Update, error)
	// changed returns the ranges of the last update's vectors that may be non-zero.
	changed(c *Client) []model.Range
	// serverUpdate returns the next model.
	serverUpdate(global []float32, state [][]float32, c Counted) ([]float32, error)
}

func (a *Algorithm) learner(round uint64) learner {
	if t := a.tally(round); t != nil {
		if mechanism.Central(a.Privacy) {
			return clippedTally{tallyLearner{t}}
		}
		if !a.boundedCounts {
			return tallyLearner{t}
		}
		return boundedTally{tallyLearner{t}, family.BoundOf(t, int(a.WeightCap))}
	}
	if mechanism.SharesNoise(a.Privacy) {
		return sharedNoiseLearner{gradientLearner{a}}
	}
	return gradientLearner{a}
}

func (a *Algorithm) tally(round uint64) family.Tally {
	// a.Network may be nil on the server, where most strategies do not need it. Without a network,
	// treat the round as ordinary gradient training.
	if a.Network == nil {
		return nil
	}
	return family.ForTraining(a.Network.Family(), a.Coarse).Tally(family.RoundInRun(round, a.Began),
		a.Recount)
}

// Counts reports whether nodes send a vector of counts, such as tree histograms, instead of
// training by gradient descent in the given training round. Rounds are numbered from 1.
func (a *Algorithm) Counts(round uint64) bool { return a.tally(round) != nil }

// ShapeIn describes the updates of a training round, without their evaluations.
func (a *Algorithm) ShapeIn(round uint64) Shape {
	s := a.learner(round).shape()
	s.Sparse = a.Sparse
	s.Coded = s.Coded || a.Adaptive
	if a.SparseCounts(round) {
		s.Sparse, s.Coded = true, false
	}
	return s
}

// SparseCounts reports whether nodes hold and send only their non-zero counts in the given training
// round; see Update.Support. Devices do so for item pairs.
func (a *Algorithm) SparseCounts(round uint64) bool {
	_, can := a.tally(round).(family.SparseTally)
	return can && a.devices && !mechanism.MasksOf(a.Privacy).On
}

// gradientLearner implements ordinary training rounds, using the algorithm's strategy and robust
// aggregation rule.
type gradientLearner struct{ *Algorithm }

func (g gradientLearner) shape() Shape                  { return g.Shape() }
func (gradientLearner) changed(c *Client) []model.Range { return c.changed }

func (g gradientLearner) clientUpdate(c *Client, w *Work) (*Update, error) {
	if e, ok := c.engine.(*externalEngine); !ok || !e.overwrites {
		copy(c.local.Params, c.local.Global)
	}
	if err := g.Strategy.Local(&c.local); err != nil {
		return nil, err
	}
	return c.encode(w)
}

func (g gradientLearner) serverUpdate(
	global []float32, state [][]float32, c Counted,
) ([]float32, error) {
	return g.combineGradients(global, state, c, func(i int) float64 { return g.GridOf(i).Step() })
}

// tallyLearner computes the next model from the unweighted sum of one tally vector per node.
type tallyLearner struct{ family.Tally }

func (t tallyLearner) shape() Shape {
	return Shape{Vectors: []int{t.Len()}, WeightCap: 1}
}
func (t tallyLearner) changed(*Client) []model.Range { return []model.Range{{To: t.Len()}} }

func (t tallyLearner) clientUpdate(c *Client, w *Work) (_ *Update, err error) {
	var vector []int32
	var support *sparse.Support
	switch {
	case c.a.SparseCounts(w.Round):
		counts := sparse.New(t.Len())
		err = t.Tally.(family.SparseTally).CountInto(counts, w.Global, w.X, w.Y, w.Source)
		vector, support = counts.Values()
	case w.Source != nil:
		vector, err = t.ContributeFrom(w.Global, w.Source, w.Cache)
	default:
		vector, err = t.Contribute(w.Global, w.X, w.Y, w.Cache)
	}
	if err != nil {
		return nil, fmt.Errorf("compute counts: %w", err)
	}
	c.saturated = 0
	return &Update{Vectors: [][]int32{vector}, Support: support, Weight: 1}, nil
}

func (t tallyLearner) serverUpdate(global []float32, _ [][]float32, c Counted) ([]float32, error) {
	if s := c.Sum; s.Count == 0 || len(s.Vectors) != 1 || len(s.Vectors[0]) != t.Len() {
		return nil, fmt.Errorf("combine: the sum is not a vector of %d counts", t.Len())
	}
	next := global
	if !c.Spend {
		next = slices.Clone(global)
	}
	t.Advance(next, c.Sum.Vectors[0])
	return next, nil
}
