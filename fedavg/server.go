package fedavg

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/kernel"
	"choir.example/internal/platform/memory"
)

// Counted holds the accepted updates of a round. It is the input of Algorithm.Combine.
type Counted struct {
	Sum     *Sum    // sum of all accepted updates
	Each    []Named // the individual updates, in any order; required if Algorithm.Each is true
	Fleet   int     // number of nodes in the federation
	Seed    uint64  // random seed of the round, for randomised rules
	Trusted *Update // the server's trusted update; required if Algorithm.Trusts is true
	Round   uint64  // training round number, starting at 1
	Spend   bool    // allows Combine to overwrite the global model, which can save a copy
}

// Combine performs the server step of a round. It computes the next model from the cohort's updates
// and returns it in a new slice. The current global model is not modified, unless c.Spend is set.
// The server's state, which initially comes from FirstState, is updated in place. Combine returns
// ErrServerDiverged if a result is not finite.
func (a *Algorithm) Combine(global []float32, state [][]float32, c Counted) ([]float32, error) {
	return a.learner(c.Round).serverUpdate(global, state, c)
}

// combineGradients implements Combine for gradient-based rounds. step(i) returns the spacing of the
// quantisation grid for vector i.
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
		Count: int(s.Count), Fleet: c.Fleet, Public: a.Public, params: params, trainable: selected,
	}
	for i := range needs.Scalars {
		r.scalars = append(r.scalars, a.combineScalar(i, s, each))
	}
	if needs.Each {
		var err error
		if r.Each, err = a.toSingles(each, len(global), step(0)); err != nil {
			return nil, err
		}
	}
	if a.plan != nil {
		if err := a.serverStepByTile(r, &c, each, state[needs.State:]); err != nil {
			return nil, err
		}
	} else {
		r.Next = append(memory.Make[float32](len(global))[:0], global...)
		if err := a.serverStep(r, &c, each, state[needs.State:], step); err != nil {
			return nil, err
		}
		a.combineRunningStats(r.Next, s, each)
	}
	next := selected.merged(params, r.Next)
	if err := a.checkStep(next, state); err != nil {
		return nil, err
	}
	return next, nil
}

// checkRound returns an error if the inputs of Combine do not match this algorithm.
func (a *Algorithm) checkRound(global []float32, state [][]float32, c *Counted) error {
	needs, s := a.Strategy.Needs(), c.Sum
	fits := len(s.Vectors) == 1+needs.Vectors && len(s.Vectors[0]) == len(global)
	if a.plan != nil {
		fits = s.Tiles != nil && s.Tiles.Count() == a.plan.Count() && a.plan.Len() == len(global)
	}
	if !fits || len(s.Scalars) != a.scalarsLen() || len(state) != a.stateVectors() {
		return fmt.Errorf("the sum does not match a model with %d parameters", len(global))
	}
	if s.Weight <= 0 {
		return fmt.Errorf("the sum is empty")
	}
	if a.Each() && int64(len(c.Each)) != s.Count {
		return fmt.Errorf("got %d individual updates, but the sum contains %d", len(c.Each), s.Count)
	}
	if needs.Public && len(a.Public) == 0 {
		return fmt.Errorf("the strategy requires public inputs, but none were provided")
	}
	if a.Trusts() && (c.Trusted == nil || len(c.Trusted.Vectors) != len(s.Vectors) ||
		len(c.Trusted.Tiles) != s.tileCount()) {
		return fmt.Errorf("the robust rule requires a trusted update from the server, but none was " +
			"provided")
	}
	return nil
}

// Named is an update with the name of its node.
type Named struct {
	Node string
	*Update
}

// combineVector aggregates vector i of all updates. It uses the robust aggregation rule if there is
// one, and otherwise the weighted mean. The result is in units of the quantisation grid. `memory`
// holds the state that the rule keeps between rounds.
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
	return out, a.applyRule(rc, i, memory)
}

// applyRule runs the robust rule on vector i of the updates, and updates the rule's memory.
func (a *Algorithm) applyRule(rc *Combination, i int, memory [][]float32) error {
	if err := a.CheckCohort(len(rc.Vectors)); err != nil {
		return err
	}
	if !a.ruleHasMemory() {
		return a.Rule.Combine(rc)
	}
	rc.Last = make([]float64, 0, len(memory[i]))
	for _, v := range memory[i] {
		rc.Last = append(rc.Last, rc.onGrid(float64(v)))
	}
	if err := a.Rule.Combine(rc); err != nil {
		return err
	}
	for k, v := range rc.Out {
		memory[i][k] = float32(v / rc.onGrid(1))
	}
	return nil
}

// combineScalar returns the weighted mean of scalar i over all updates. With a robust aggregation
// rule, it returns the unweighted median instead.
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

// toSingles dequantises individual updates for a strategy.
func (a *Algorithm) toSingles(each []Named, length int, step float64) ([]Single, error) {
	out := make([]Single, len(each))
	for i, u := range each {
		out[i] = Single{Node: u.Node, Weight: u.Weight, Delta: make([]float32, length)}
		if a.plan == nil {
			kernel.FromFixed(out[i].Delta, u.Vectors[0], step)
		} else if err := a.plan.Values(u.Tiles, 0, out[i].Delta); err != nil {
			return nil, fmt.Errorf("%s: %w", u.Node, err)
		}
	}
	return out, nil
}
