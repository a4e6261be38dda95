package fedavg

import (
	"errors"
	"fmt"
	"math"

	"choir.example/internal/config/setting"
)

// An Asynchronous strategy has no rounds. A node starts from the newest model, and the server
// accepts its update whenever it arrives, at a discount for the steps the model has taken since.
// The model takes a step after every Buffer updates. Such a strategy may use only the delta of a
// node's update.
//
// Its method Server returns ErrAsynchronous, since there is no round to combine. Arrive follows the
// same rule as Server: the same bits on every processor.
type Asynchronous interface {
	Strategy
	// Buffer is the number of updates that make a step of the server, at least 1.
	Buffer() int
	// Discount is the weight, in (0, 1], of an update that started stale steps ago.
	Discount(stale int) float64
	// Arrive makes the next model from a full buffer.
	Arrive(a *Arrival) error
}

// ErrAsynchronous is returned by Server of an asynchronous strategy, which has no rounds to
// combine.
var ErrAsynchronous = errors.New("the strategy is asynchronous: it takes updates as they arrive, and has no rounds to combine")

// Arrival is a buffer full of updates.
type Arrival struct {
	Global []float32 // the newest model; read only
	Next   []float32 // equal to Global: what becomes the next model, changed in place
	Begun  []float32 // the model that the last of the updates began with; read only
	// mean of the deltas, weighted by discount, in units of a parameter; may be changed
	Delta []float64
	// mean of the discounts; 1 if Delta is what a robust rule made of the already discounted deltas
	Discount float64
	Count    int // updates in the buffer
	Fleet    int // nodes in the federation
}

// Move is Next = Global + rate·delta, rounded once.
func (a *Arrival) Move(rate float64, delta []float64) {
	for i, d := range delta {
		a.Next[i] = float32(float64(a.Global[i]) + float64(rate*d))
	}
}

// discountUnit is the integer weight of a discount of 1. Discounts are multiples of 2^-16, so that
// sums of updates stay exact.
const discountUnit = 1 << 16

// Discounted returns the update with a discount in (0, 1] in place of its weight. It shares the
// update's vectors.
func (u *Update) Discounted(discount float64) (*Update, error) {
	if !(discount > 0 && discount <= 1) {
		return nil, fmt.Errorf("discount %v, want more than 0 and at most 1", discount)
	}
	d := *u
	d.Weight = max(1, int64(math.RoundToEven(discount*discountUnit)))
	return &d, nil
}

// Buffered holds the updates of one step of an asynchronous server.
type Buffered struct {
	Sum *Sum // of all updates in the buffer, at their discounts
	// the same updates one by one, sorted by node; needed if Algorithm.Each reports true
	Each  []Named
	Begun []float32 // the model that the last of them began with; read only
	Fleet int       // nodes in the federation
	Seed  uint64    // of the step, for rules that draw
}

// Arrived is the server's half of an asynchronous strategy: it turns a buffer of discounted updates
// into the next model, a new slice. It only reads global, and changes state, which starts as
// FirstState, in place. ErrServerDiverged is returned if a result is not finite.
func (a *Algorithm) Arrived(global []float32, state [][]float32, b Buffered) ([]float32, error) {
	strategy, ok := a.Strategy.(Asynchronous)
	s, selected := b.Sum, a.trainable(len(global))
	vector := selected.extract(global)
	switch {
	case !ok:
		return nil, errors.New("combine: the strategy is not asynchronous")
	case len(s.Vectors) != 1 || len(s.Vectors[0]) != len(vector) || len(b.Begun) != len(global) ||
		len(state) != a.stateVectors():
		return nil, fmt.Errorf("combine: the sum does not fit a model of %d parameters", len(global))
	case s.Count < 1 || s.Weight < 1:
		return nil, errors.New("combine: the sum is empty")
	case a.Each() && int64(len(b.Each)) != s.Count:
		return nil, fmt.Errorf("combine: %d updates one by one, and %d in their sum",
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

// applyDiscounts multiplies each delta by its discount, rounded to the grid, for robust rules: they
// ignore weights.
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
			errors.New("robust: a rule compares several updates, and a buffer of 1 holds one; want fedbuff with a larger buffer, or rule mean"))
	case needs.Vectors != 0 || needs.Scalars != 0 || needs.Memory != 0 || needs.State != 0 ||
		needs.Shared != 0 || needs.Each:
		return setting.Errorf("strategy",
			": an asynchronous strategy may use nothing of an update but its delta")
	case s.Buffer() < 1 || s.Buffer() > MaxUpdates:
		return setting.Errorf("strategy.buffer", " is %d, want 1 to %d", s.Buffer(), MaxUpdates)
	}
	return nil
}
