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

// CanaryResult reports how well a membership inference attack identified the canary examples that a
// node trained on.
type CanaryResult struct {
	Guesses int           `json:"guesses"`
	Right   int           `json:"right"`
	Bound   float64       `json:"lower_bound"`         // lower bound on epsilon, with 95 % confidence
	Spent   *PrivacySpent `json:"accounted,omitempty"` // nil without differential privacy
}

// AuditCanaries runs a membership inference attack on one training run of a real coordinator and
// node (Steinke, Nasr and Jagielski 2023, "Privacy Auditing with One (1) Training Run", Algorithm
// 1). Each canary example is included in the node's data with probability 0.5. There is only one
// node, so the model reveals as much as a coordinator learns from the node's updates. An epsilon of
// 0 disables differential privacy.
func AuditCanaries(
	ctx context.Context, canaries int, epsilon float64, seed uint64,
) (r CanaryResult, err error) {
	if canaries < 200 || canaries > 5000 {
		return r, fmt.Errorf("the number of canaries is %d; expected 200 to 5000", canaries)
	}
	const delta = 1e-5
	set, has := canarySet(canaries, seed)
	x := Experiment{Name: "canaries", Rounds: 10,
		Own:          Own{Data: &dataset.Dataset{Train: set, Test: set}},
		Partition:    partition.Settings{Kind: "iid", Nodes: 1},
		Architecture: model.Architecture{Name: "logistic"},
		Local:        fedavg.LocalSettings{LearningRate: .01}}
	if epsilon != 0 {
		// With plain clipping, every canary's gradient has the maximum norm, which is the worst
		// case.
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

// canarySet returns a training set that contains about half of the canary examples, and reports
// which ones it contains. Each canary has one non-zero feature, which no other example uses. The
// feature's value is so large that the canary's gradient is clipped, and changes almost nothing but
// that feature's weight.
func canarySet(canaries int, seed uint64) (set datasets.Set, has []bool) {
	const others = 200 // number of all-zero examples of the other class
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

// guessCanaries guesses that the canaries whose weights grew most were in the training set, and
// that those whose weights grew least were not.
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
