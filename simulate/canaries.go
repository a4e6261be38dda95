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
	Guesses int `json:"guesses"`
	Right   int `json:"right"`
	// lower bound on epsilon that the attack's success implies, with 95 % confidence
	Bound float64 `json:"lower_bound"`
	// privacy budget that the training spent; nil without differential privacy
	Spent *PrivacySpent `json:"accounted,omitempty"`
}

// AuditCanaries tests the privacy guarantee with a membership inference attack on one training run
// of a real coordinator and node (Steinke, Nasr and Jagielski 2023, "Privacy Auditing with One (1)
// Training Run", Algorithm 1). A canary is a synthetic example that is included in the node's data
// with probability 0.5. The attack guesses from the trained model which canaries were included.
//
// There is only one node, so the model reveals as much as a coordinator learns from the node's
// updates. An epsilon of 0 disables differential privacy.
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
		// Use plain gradient clipping to test the worst case for privacy. The gradient of every
		// canary example then has the maximum allowed norm.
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

// canarySet builds the training set for a membership inference attack. Each canary (a synthetic
// example to be detected) is included with probability 0.5, and has[i] records whether canary i was
// included.
//
// Each canary has one non-zero feature, which no other example uses. The feature's value is large
// enough for the canary's gradient to be clipped. Training on a canary therefore changes almost
// nothing but that feature's weight.
func canarySet(canaries int, seed uint64) (set datasets.Set, has []bool) {
	// `others` is the number of filler examples in the training set. They have label 0 and all-zero
	// features, whereas the canaries have label 1.
	const others = 200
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

// guessCanaries guesses which canary examples were in the training set, from the model's weights
// before and after training. Each canary affects one weight. It guesses "included" for the weights
// that grew most, and "not included" for those that grew least. It returns the number of guesses
// and the number of correct ones.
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
