package trainer

import (
	"errors"
	"slices"
)

// Indices are the positions of a simulated node's examples in data that the trainer reads itself.
type Indices struct {
	Train []int32 `json:"indices,omitempty"`
	Test  []int32 `json:"test_indices,omitempty"`
	// SeparateTest is true if Test refers to other arrays than Train.
	SeparateTest bool `json:"-"`
}

// indicesOf returns a node's indices. They are empty unless an experiment has partitioned the
// trainer's data.
func (p *Program) indicesOf(node string) Indices {
	if i := slices.Index(p.Nodes, node); i >= 0 && p.Indices != nil {
		return p.Indices[i]
	}
	return Indices{}
}

// forTrainingLoss returns the indices with which the evaluator measures the training loss. A
// strategy must not learn from the test examples.
func (x Indices) forTrainingLoss() (Indices, error) {
	if x.SeparateTest {
		return x, errors.New("strategy.name: the strategy needs each node's training loss, " +
			"but the evaluator reads the _test arrays; remove them from data.path, so that " +
			"choir holds out test examples")
	}
	x.Test = x.Train
	return x, nil
}
