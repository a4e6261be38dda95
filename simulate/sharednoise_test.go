package simulate

import (
	"math"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

func sharedNoise(epsilon float64, hideAmong int) fedavg.Privacy {
	return fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: epsilon,
		Updates: mechanism.Masked, Noise: "shared", HideAmong: hideAmong}
}

func TestFidelitiesAgreeOnNoiseUnderMasks(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for _, noise := range []string{"own", "shared"} {
		x := Experiment{Name: noise, Rounds: 3, Privacy: sharedNoise(3, 2)}
		x.Privacy.Noise, x.Partition.Nodes, x.Architecture.Name = noise, 4, "logistic"
		sameModels(t, x, RunConfig{Seed: 5})
	}
}

// The private runs set only epsilon and secure aggregation, and use defaults for the rest. The
// shoppers model is the one that choir demo uses.
func TestGainOfSharedNoise(t *testing.T) {
	tier.Quality.Require(t)
	for _, table := range []struct {
		name, figure string
		hideAmong    int
		plain        Experiment
		maxN         map[float64]float64 // maximum drop in the metric, by epsilon
	}{
		{"shoppers", "auc", 5, Experiment{
			Partition:    partition.Settings{Kind: "column", Column: "region"},
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{32}},
			Local:        fedavg.LocalSettings{Epochs: 2}}, map[float64]float64{1: .026, 3: .014}},
		// The partition is IID because, with one node per state, the smallest node's noised count
		// is too low for some seeds.
		{"loans", "auc", 25, Experiment{Partition: partition.Settings{Kind: "iid", Nodes: 50}}, nil},
		{"trips", "r2", 17, Experiment{Partition: partition.Settings{Kind: "natural"}}, nil},
	} {
		t.Run(table.name, func(t *testing.T) {
			x := table.plain
			x.Name, x.Data.Name, x.Evaluation.Every = table.name, table.name, maxRounds
			loader := &dataset.Loader{}
			without := overSeeds(t, x, loader, table.figure)
			x.Local = fedavg.LocalSettings{}
			for name, epsilon := range map[string]float64{"1": 1, "3": 3} {
				t.Run(name, func(t *testing.T) {
					x.Privacy = fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: epsilon}
					own, ownError := meanLoss(without, overSeeds(t, x, loader, table.figure))
					x.Privacy = sharedNoise(epsilon, table.hideAmong)
					shared, sharedError := meanLoss(without, overSeeds(t, x, loader, table.figure))
					t.Logf("%s lost: %.4f ± %.4f with own noise, %.4f ± %.4f with shared noise",
						table.figure, own, ownError, shared, sharedError)
					if maxN, ok := table.maxN[epsilon]; shared >= own || ok && shared > maxN {
						t.Errorf("want less than with own noise, and at most %v", table.maxN)
					}
				})
			}
		})
	}
}

// overSeeds returns a metric for each seed. The defaults were tuned on seeds of 100 and above.
func overSeeds(t *testing.T, x Experiment, loader *dataset.Loader, figure string) (all []float64) {
	first := testseed.Of(t)
	for seed := range uint64(tier.Size(20)) {
		r, err := Run(t.Context(), x, RunConfig{Seed: first + seed, Loader: loader, Workers: 1})
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, r.Figures[figure])
	}
	return all
}

// meanLoss returns the mean of without[i] - with[i], and its standard error.
func meanLoss(without, with []float64) (mean, standardError float64) {
	n, squares := float64(len(with)), 0.
	for i := range with {
		mean += (without[i] - with[i]) / n
		squares += (without[i] - with[i]) * (without[i] - with[i]) / n
	}
	return mean, math.Sqrt(max(squares-mean*mean, 0) / max(n-1, 1))
}
