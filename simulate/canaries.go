package simulate

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/data/datasets"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
	"choir.example/privacy/dp"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// CanaryResult says how well an attack told which canaries a node had.
type CanaryResult struct {
	Guesses int           `json:"guesses"`
	Right   int           `json:"right"`
	Bound   float64       `json:"lower_bound"`         // of epsilon, with 95 % confidence
	Spent   *PrivacySpent `json:"accounted,omitempty"` // nil without noise
}

// AuditCanaries attacks one run of a real coordinator and node (Steinke, Nasr and Jagielski 2023,
// "Privacy Auditing with One (1) Training Run", Algorithm 1). A coin decides for each canary
// whether the node has it. The node is alone, so the model shows what a coordinator sees of its
// updates. An epsilon of 0 switches the protection off.
func AuditCanaries(
	ctx context.Context, canaries int, epsilon float64, seed uint64,
) (r CanaryResult, err error) {
	if canaries < 200 || canaries > 5000 {
		return r, fmt.Errorf("%d canaries, want 200 to 5000", canaries)
	}
	const delta = 1e-5
	set, has := canarySet(canaries, seed)
	x := Experiment{Name: "canaries", Rounds: 10,
		Own:          Own{Data: &dataset.Dataset{Train: set, Test: set}},
		Partition:    partition.Settings{Kind: "iid", Nodes: 1},
		Architecture: model.Architecture{Name: "logistic"},
		Local:        fedavg.LocalSettings{LearningRate: .01}}
	if epsilon != 0 {
		// Plain clipping gives every canary the whole norm, which is the worst case.
		x.Privacy = fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: epsilon, Delta: delta,
			Clipping: mechanism.PlainClipping}
	}
	t, err := newTrial(x, RunConfig{Seed: seed, Fidelity: System})
	if err != nil {
		return r, err
	}
	if err := t.runSystem(ctx); err != nil {
		return r, err
	}
	r.Guesses, r.Right = guessCanaries(t.algorithm.Network.Initial(seed), t.lastModel, has)
	r.Bound = dp.AuditBound(canaries, r.Guesses, r.Right, delta, .95)
	r.Spent, err = t.privacy.spent()
	return r, err
}

// canarySet returns examples with about half of the canaries. Each canary has a feature of its own,
// so large that its gradient is clipped and moves little but that feature's weight.
func canarySet(canaries int, seed uint64) (set datasets.Set, has []bool) {
	const others = 200 // empty examples of the other class
	set = datasets.Set{X: make([]float32, others*canaries), Y: make([]float32, others),
		Input: []int{canaries}, Targets: 1, Classes: 1}
	coins := rand.New(rand.NewPCG(seed, 0))
	for i := range canaries {
		if has = append(has, coins.IntN(2) == 1); has[i] {
			x := make([]float32, canaries)
			x[i] = 10
			set.X, set.Y = append(set.X, x...), append(set.Y, 1)
		}
	}
	return set, has
}

// guessCanaries guesses that the node had the canaries whose weights grew most, and lacked those
// whose weights grew least.
func guessCanaries(before, after []float32, has []bool) (guesses, right int) {
	order := make([]int, len(has))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Compare(after[a]-before[a], after[b]-before[b])
	})
	each := max(len(has)/10, 60)
	for k := range each {
		if !has[order[k]] {
			right++
		}
		if has[order[len(order)-1-k]] {
			right++
		}
	}
	return 2 * each, right
}
