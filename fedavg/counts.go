package fedavg

import (
	"fmt"
	"slices"

	"choir.example/internal/setting"
	"choir.example/model"
)

// A model of counts learns in one round: each node sends how often items followed each other, and
// the exact sum is the table of all rows in one place. If the model also has a network, the other
// rounds train that one and leave the counts alone.

// Counts reports whether nodes count in a training round, from 1, instead of training.
func (a *Algorithm) Counts(round uint64) bool {
	return a.Network.Pairs() > 0 && (a.Network.Trained() == nil || round == 1 ||
		a.Recount > 0 && round > 0 && (round-1)%a.Recount == 0)
}

// ShapeIn describes the updates of a training round, without their evaluations.
func (a *Algorithm) ShapeIn(round uint64) Shape {
	if a.Counts(round) {
		return Shape{Vectors: []int{a.Network.Pairs()}, WeightCap: 1, Sparse: a.Sparse}
	}
	return a.Shape()
}

// checkCounts refuses settings whose promise would not hold for a plain sum of counts.
func (a *Algorithm) checkCounts() error {
	_, asynchronous := a.Strategy.(Asynchronous)
	_, plain := a.Strategy.(FedAvg)
	switch {
	case a.Network.Pairs() == 0:
	case a.Rule != nil:
		return setting.Errorf("robust.rule", " cannot protect counts; want mean, or recommend: neural")
	case a.Clip > 0:
		return setting.Errorf("privacy.clip", " cannot bound counts; want none, or recommend: neural")
	case asynchronous || a.Each() || !plain && a.Network.Trained() == nil:
		return setting.Errorf("strategy.name",
			" does not suit counts, which one round adds up; want fedavg")
	}
	return nil
}

// count makes the update of a round that counts.
func (c *Client) count(w *Work) (*Update, error) {
	table, err := c.a.Network.CountPairs(w.X, w.Y)
	if err != nil {
		return nil, fmt.Errorf("count: %w", err)
	}
	c.saturated = 0
	return &Update{Vectors: [][]int32{table}, Weight: 1, Sparse: c.a.Sparse}, nil
}

// combineCounts returns the model with the counts of a sum.
func (a *Algorithm) combineCounts(global []float32, s *Sum) ([]float32, error) {
	if s.Count == 0 || len(s.Vectors) != 1 || len(s.Vectors[0]) != a.Network.Pairs() {
		return nil, fmt.Errorf("combine: the sum is not a table of %d counts", a.Network.Pairs())
	}
	next := slices.Clone(global)
	model.SetCounts(a.Network, next, s.Vectors[0])
	return next, nil
}
