package simulate

import (
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// claimed returns a small experiment on synthetic points, for testing the claims of papers.
func claimed() Experiment {
	return Experiment{
		Name: "claim", Data: dataset.DataSettings{Name: "blobs"},
		Partition:    partition.Settings{Kind: "iid", Nodes: 20},
		Architecture: model.Architecture{Name: "logistic"},
		Local:        fedavg.LocalSettings{Batch: 20, LearningRate: .03}, Rounds: 30,
	}
}

// accuracies applies a change to the experiment, and returns the accuracies for seeds 0 to 2 and
// the bytes that nodes sent with seed 0.
func accuracies(
	t *testing.T, x Experiment, change func(x *Experiment),
) (found [3]float64, sent int64) {
	t.Helper()
	change(&x)
	for seed := range found {
		r, err := Run(t.Context(), x, RunConfig{Seed: uint64(seed)})
		if err != nil {
			t.Fatalf("%s, seed %d: %v", x.Strategy.Name, seed, err)
		}
		found[seed] = r.Final.Accuracy
		if seed == 0 {
			sent = r.BytesUp
		}
	}
	return found, sent
}

// better fails the test unless, for each seed, the accuracy in found exceeds the accuracy in other
// by the given margin.
func better(t *testing.T, what string, found, other [3]float64, by float64) {
	t.Helper()
	for seed := range found {
		if found[seed] < other[seed]+by {
			t.Errorf("%s comes to %v and the other to %v, want %v more under each seed", what, found, other,
				by)
			return
		}
	}
}

// Reddi 2021, Table 1: adaptive server optimisers and server momentum outperform FedAvg if labels
// are skewed.
func TestAdaptiveServersAreAhead(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	x := claimed()
	x.Partition, x.Cohort.Nodes = partition.Settings{Kind: "dirichlet", Alpha: .1, Nodes: 20}, 5
	x.Evaluation.Average = 15
	under := func(s fedavg.StrategySettings) [3]float64 {
		found, _ := accuracies(t, x, func(x *Experiment) { x.Strategy = s })
		return found
	}
	plain := under(fedavg.StrategySettings{Name: "fedavg"})
	for _, s := range []fedavg.StrategySettings{
		{Name: "fedavgm"}, {Name: "fedadagrad", ServerRate: .3}, {Name: "fedadam", ServerRate: .1},
		{Name: "fedyogi", ServerRate: .1},
	} {
		better(t, s.Name, under(s), plain, .05)
	}
}

// Li 2022, Table 3: with two labels per node, all strategies perform similarly, except SCAFFOLD,
// which is better on a smooth task.
func TestStrategiesWithFewLabels(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	x := claimed()
	x.Partition = partition.Settings{Kind: "labels", Labels: 2, Nodes: 10}
	x.Architecture, x.Rounds = model.Architecture{Name: "mlp", Hidden: []int{32}}, 10
	x.Local = fedavg.LocalSettings{Epochs: 10, Batch: 10, LearningRate: .05}
	under := func(s fedavg.StrategySettings) [3]float64 {
		found, _ := accuracies(t, x, func(x *Experiment) { x.Strategy = s })
		return found
	}
	plain := under(fedavg.StrategySettings{Name: "fedavg"})
	for _, s := range []fedavg.StrategySettings{{Name: "fedprox", Mu: .1}, {Name: "fednova"}} {
		found := under(s)
		better(t, s.Name, found, plain, -.08)
		better(t, "fedavg beside "+s.Name, plain, found, -.08)
	}
	better(t, "scaffold", under(fedavg.StrategySettings{Name: "scaffold"}), plain, .02)
}

// Updates with one byte per coordinate train as well as updates with three bytes. If the
// quantisation step is larger than most deltas, stochastic rounding still works but rounding to
// nearest does not (Alistarh et al. 2017, QSGD, §3).
func TestOneByteUpdatesLearn(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	with := func(c fedavg.Compression) ([3]float64, int64) {
		return accuracies(t, claimed(), func(x *Experiment) { x.Compression = c })
	}
	whole, maxN := with(fedavg.Compression{})
	byteEach, sent := with(fedavg.Compression{Bits: 8, Range: .5})
	if 5*sent > 2*maxN {
		t.Errorf("with 8 bits nodes send %d bytes, with 24 %d", sent, maxN)
	}
	better(t, "8 bits", byteEach, whole, -.01)
	random, _ := with(fedavg.Compression{Bits: 4, Range: .5, Rounding: "stochastic"})
	better(t, "4 bits at random", random, whole, -.02)
	nearest, _ := with(fedavg.Compression{Bits: 4, Range: .5})
	better(t, "4 bits at random", random, nearest, .2)
}
