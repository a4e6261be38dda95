package fedavg

import (
	"errors"
	"fmt"
	"math"

	"choir.example/internal/config/setting"
)

// Asynchronous is a strategy without rounds. A node starts from the newest model, and the server
// accepts the node's update whenever it arrives. The server takes a step each time its buffer of
// updates is full. An update's staleness is the number of server steps since its node started
// training. Staler updates get less weight. The strategy may use only the parameter changes in an
// update.
//
// The strategy's Server method returns errAsynchronous. The server calls the Arrive method instead,
// which must give bit-identical results on every processor.
type Asynchronous interface {
	Strategy
	// Buffer returns the number of updates per server step, at least 1.
	Buffer() int
	// Discount returns the weight, in (0, 1], of an update with the given staleness in steps.
	Discount(stale int) float64
	// Arrive computes the next model from a full buffer of updates.
	Arrive(a *Arrival) error
}

// errAsynchronous is returned by the Server method of an asynchronous strategy, which has no rounds
// to combine.
var errAsynchronous = errors.New("cannot combine updates in a round: the strategy is " +
	"asynchronous and applies updates as they arrive")

// Arrival is the input and output of Asynchronous.Arrive. It summarises a full buffer of updates.
type Arrival struct {
	Global []float32 // the newest model; read-only
	Next   []float32 // the next model; starts as a copy of Global and is updated by Arrive
	Begun  []float32 // the starting model of the last buffered update; read-only
	// Delta is the mean of the updates' parameter changes, weighted by their staleness discounts.
	// It is in the units of the parameters. The Arrive method may modify it.
	Delta []float64
	// Discount is the mean of the factors by which stale updates are scaled down. It is always 1
	// with a robust aggregation rule, because each update is then scaled down before Arrival.Delta
	// is computed.
	Discount float64
	Count    int // number of updates in the buffer
	Fleet    int // number of nodes in the federation
}

// Move sets Next to Global + rate·delta, rounding to float32 only once.
func (a *Arrival) Move(rate float64, delta []float64) {
	for i, d := range delta {
		a.Next[i] = float32(float64(a.Global[i]) + float64(rate*d))
	}
}

// discountUnit is the integer weight that represents a discount factor of 1. Discount factors are
// rounded to multiples of 2^-16, so that sums of updates stay exact.
const discountUnit = 1 << 16

// Discounted returns a copy of the update, with its weight replaced by the given discount factor in
// fixed-point form. The factor must be in (0, 1]. The copy shares its vectors with the original.
func (u *Update) Discounted(discount float64) (*Update, error) {
	if !(discount > 0 && discount <= 1) {
		return nil, fmt.Errorf("discount is %v; expected more than 0 and at most 1", discount)
	}
	d := *u
	d.Weight = max(1, int64(math.RoundToEven(discount*discountUnit)))
	return &d, nil
}

// Buffered holds the updates for one server step of an asynchronous strategy.
type Buffered struct {
	Sum *Sum // sum of the buffered updates, weighted by their discounts
	// The `Each` field lists the individual updates, sorted by node. It must be set if the server
	// needs more than their sum (see Algorithm.Each).
	Each  []Named
	Begun []float32 // the model from which the last buffered update was trained; read-only
	Fleet int       // number of nodes in the federation
	Seed  uint64    // random seed of this step, for randomised rules
}

// Arrived performs one server step of an asynchronous strategy. It combines the buffered updates,
// weighted by their staleness, and returns the next model in a new slice. It does not modify the
// current model (`global`), but it updates the server's state in place. Get the initial state from
// FirstState. Arrived returns ErrServerDiverged if a result is not finite.
func (a *Algorithm) Arrived(global []float32, state [][]float32, b Buffered) ([]float32, error) {
	strategy, ok := a.Strategy.(Asynchronous)
	s, selected := b.Sum, a.trainable(len(global))
	vector := selected.extract(global)
	switch {
	case !ok:
		return nil, errors.New("combine: the strategy is not asynchronous")
	case len(s.Vectors) != 1 || len(s.Vectors[0]) != len(vector) || len(b.Begun) != len(global) ||
		len(state) != a.stateVectors():
		return nil, fmt.Errorf("combine: the sum does not match a model with %d parameters", len(global))
	case s.Count < 1 || s.Weight < 1:
		return nil, errors.New("combine: the sum is empty")
	case a.Each() && int64(len(b.Each)) != s.Count:
		return nil, fmt.Errorf("combine: got %d individual updates, but the sum contains %d",
			len(b.Each), s.Count)
	}
	arrival := &Arrival{
		Global: vector, Next: append([]float32(nil), vector...), Begun: selected.extract(b.Begun),
		Discount: float64(s.Weight) / float64(s.Count*discountUnit), Count: int(s.Count), Fleet: b.Fleet,
	}
	each := b.Each
	if a.Rule != nil {
		each, arrival.Discount = applyDiscounts(each), 1
	}
	delta, err := a.combineVector(0, &Counted{Sum: s, Seed: b.Seed}, each, state)
	if err != nil {
		return nil, err
	}
	for k, v := range delta {
		delta[k] = float64(v * a.Grid.Step())
	}
	arrival.Delta = delta
	if err := strategy.Arrive(arrival); err != nil {
		return nil, serverError(err)
	}
	next := selected.merged(global, arrival.Next)
	if err := a.checkStep(next, state); err != nil {
		return nil, err
	}
	return next, nil
}

// applyDiscounts multiplies each delta by its discount and rounds it to the grid. Robust rules need
// this because they ignore weights.
func applyDiscounts(each []Named) []Named {
	out := make([]Named, len(each))
	for i, u := range each {
		v := make([]int32, len(u.Vectors[0]))
		for k, q := range u.Vectors[0] {
			v[k] = int32(math.RoundToEven(float64(int64(q)*u.Weight) / discountUnit))
		}
		out[i] = Named{u.Node, &Update{Vectors: [][]int32{v}, Weight: u.Weight}}
	}
	return out
}

// checkAsynchronous rejects settings that an asynchronous strategy cannot use.
func (a *Algorithm) checkAsynchronous(s Asynchronous) error {
	needs := s.Needs()
	needs.Uniform = false
	switch {
	case a.Rule != nil && s.Buffer() < 2:
		return setting.At("robust.rule",
			errors.New("robust: a robust rule compares several updates, but the buffer size is 1; use "+
				"fedbuff with a larger buffer, or use rule mean"))
	case needs.Vectors != 0 || needs.Scalars != 0 || needs.Memory != 0 || needs.State != 0 ||
		needs.Shared != 0 || needs.Each:
		return setting.Errorf("strategy",
			": an asynchronous strategy may use only the parameter changes (deltas) in updates, not extra "+
				"vectors, scalars or state")
	case s.Buffer() < 1 || s.Buffer() > MaxUpdates:
		return setting.Errorf("strategy.buffer", " is %d; expected 1 to %d", s.Buffer(), MaxUpdates)
	}
	return nil
}
