package fedavg

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/platform/memory"
	"choir.example/model/kernel"
)

// Counted holds the updates that a round closes with.
type Counted struct {
	Sum     *Sum    // of all updates that count
	Each    []Named // the same updates one by one, in any order; needed if Algorithm.Each reports true
	Fleet   int     // nodes in the federation
	Seed    uint64  // of the round, for rules that draw
	Trusted *Update // the server's own update; needed if Algorithm.Trusts reports true
	Round   uint64  // number of the training round, from 1
}

// Combine is the server's half of a round: it turns the cohort's updates into the next model, a new
// slice. It only reads global, and changes state, which starts as FirstState, in place.
// ErrServerDiverged is returned if a result is not finite.
func (a *Algorithm) Combine(global []float32, state [][]float32, c Counted) ([]float32, error) {
	return a.learner(c.Round).serverUpdate(global, state, c)
}

// combineGradients is Combine for a round of gradients. An integer of the mean update's i-th vector
// stands for step(i).
func (a *Algorithm) combineGradients(
	params []float32, state [][]float32, c Counted, step func(i int) float64,
) ([]float32, error) {
	needs, s, selected := a.Strategy.Needs(), c.Sum, a.trainable(len(params))
	global := selected.extract(params)
	if err := a.checkRound(global, state, &c); err != nil {
		return nil, fmt.Errorf("combine: %w", err)
	}
	each := slices.SortedFunc(slices.Values(c.Each),
		func(x, y Named) int { return strings.Compare(x.Node, y.Node) })
	r := &Round{
		Network: a.trainedNetwork(), Global: global, State: state[:needs.State],
		Next:  append(memory.Make[float32](len(global))[:0], global...),
		Count: int(s.Count), Fleet: c.Fleet, Public: a.Public, params: params, trainable: selected,
	}
	for i := range needs.Scalars {
		r.scalars = append(r.scalars, a.combineScalar(i, s, each))
	}
	if needs.Each {
		r.Each = toSingles(each, step(0))
	}
	if err := a.serverStep(r, &c, each, state[needs.State:], step); err != nil {
		return nil, err
	}
	a.combineRunningStats(r.Next, s, each)
	next := selected.merged(params, r.Next)
	if err := a.checkStep(next, state); err != nil {
		return nil, err
	}
	return next, nil
}

// checkRound returns an error if the input does not belong to a round of this algorithm.
func (a *Algorithm) checkRound(global []float32, state [][]float32, c *Counted) error {
	needs, s := a.Strategy.Needs(), c.Sum
	if len(s.Vectors) != 1+needs.Vectors || len(s.Scalars) != a.scalarsLen() ||
		len(state) != a.stateVectors() || len(s.Vectors[0]) != len(global) {
		return fmt.Errorf("the sum does not fit a model of %d parameters", len(global))
	}
	if s.Weight <= 0 {
		return fmt.Errorf("the sum is empty")
	}
	if a.Each() && int64(len(c.Each)) != s.Count {
		return fmt.Errorf("%d updates one by one, and %d in their sum", len(c.Each), s.Count)
	}
	if needs.Public && len(a.Public) == 0 {
		return fmt.Errorf("the strategy needs public inputs, and there are none")
	}
	if a.Trusts() && (c.Trusted == nil || len(c.Trusted.Vectors) != len(s.Vectors)) {
		return fmt.Errorf("the rule needs an update from the server itself, and there is none")
	}
	return nil
}

// Named is an update with the name of its node.
type Named struct {
	Node string
	*Update
}

// combineVector returns the mean of the i-th vectors, or what the robust rule makes of them, on the
// grid. memory belongs to the rule.
func (a *Algorithm) combineVector(
	i int, c *Counted, each []Named, memory [][]float32,
) ([]float64, error) {
	s := c.Sum
	out := make([]float64, len(s.Vectors[i]))
	if a.Rule == nil {
		weight := float64(s.Weight)
		for k, v := range s.Vectors[i] {
			out[k] = float64(v) / weight
		}
		return out, nil
	}
	if err := a.CheckCohort(len(each)); err != nil {
		return nil, err
	}
	rc := &Combination{Out: out, Seed: c.Seed}
	if a.usesAdaptiveSteps() {
		rc.Finer = a.Grid.Step() / a.GridOf(i).Step()
	}
	for _, u := range each {
		rc.Vectors, rc.Weights = append(rc.Vectors, u.Vectors[i]), append(rc.Weights, u.Weight)
	}
	if a.Trusts() {
		rc.Trusted = c.Trusted.Vectors[i]
	}
	if !a.hasClientState() {
		return out, a.Rule.Combine(rc)
	}
	rc.Last = make([]float64, 0, len(memory[i]))
	for _, v := range memory[i] {
		rc.Last = append(rc.Last, rc.onGrid(float64(v)))
	}
	if err := a.Rule.Combine(rc); err != nil {
		return nil, err
	}
	for k, v := range out {
		memory[i][k] = float32(v / rc.onGrid(1))
	}
	return out, nil
}

// combineScalar combines the i-th scalars: their weighted mean or, with a robust rule, their
// unweighted median.
func (a *Algorithm) combineScalar(i int, s *Sum, each []Named) float64 {
	if a.Rule == nil {
		return scalarMean(s.Scalars[2*i], s.Scalars[2*i+1], s.Weight)
	}
	var values []float64
	for _, u := range each {
		values = append(values, scalarMean(u.Scalars[2*i], u.Scalars[2*i+1], u.Weight))
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// toSingles converts updates to what a strategy sees.
func toSingles(each []Named, step float64) []Single {
	out := make([]Single, len(each))
	for i, u := range each {
		out[i] = Single{Node: u.Node, Weight: u.Weight, Delta: make([]float32, len(u.Vectors[0]))}
		kernel.FromFixed(out[i].Delta, u.Vectors[0], step)
	}
	return out
}
