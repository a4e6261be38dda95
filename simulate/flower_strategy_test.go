package simulate

import (
	"encoding/json"
	"math"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// flowerScript is the command that runs testdata/flower_test.py.
type flowerScript []string

// flowerClients returns the script, and an experiment with its clients of the API "old" or "new".
func flowerClients(t *testing.T, api string) (script flowerScript, x Experiment) {
	t.Helper()
	text, err := os.ReadFile("testdata/flower_test.py")
	if err != nil {
		t.Fatal(err)
	}
	x = Experiment{Partition: partition.Settings{Nodes: 6}, Rounds: 3,
		Architecture: model.Architecture{Name: model.ExternalName}}
	script, x.Architecture.Model = python.Packaged(t, t.TempDir(), "flwr", string(text), api)
	x.Trainer.Command = slices.Concat(script, []string{"client", api})
	return script, x
}

// serve returns the strategy that passes the given Python arguments to choir.serve_strategy.
func (s flowerScript) serve(arguments string) fedavg.StrategySettings {
	return fedavg.StrategySettings{Name: "external",
		Command: slices.Concat(s, []string{"serve", arguments})}
}

func (s flowerScript) output(t *testing.T, mode string, args ...string) []byte {
	t.Helper()
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), s[0], append([]string{s[1], mode}, args...)...)
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", mode, err, &log)
	}
	return out
}

func checkFlowerResumes(t *testing.T, x Experiment, whole *Result, from *Snapshot) {
	t.Helper()
	got := resultOf(t, x, RunConfig{Workers: 1, Start: from})
	if got.ModelDigest != whole.ModelDigest {
		t.Errorf("%q resumes to %s, want %s", x.Strategy.Command, got.ModelDigest, whole.ModelDigest)
	}
}

// The script's evaluate_fn reports every parameter as a metric, under its position.
func TestFlowerStrategiesMatchFlower(t *testing.T) {
	tier.Flower.Require(t)
	for api, strategies := range map[string][]string{
		"old": {"OldVisits(**OLD)", "old.FedAvg(**OLD)", "old.FedAdam(**OLD)", "old.FedMedian(**OLD)"},
		"new": {"NewVisits(), **NEW", "new.FedAvg(), **NEW", "new.FedAdam(), **NEW",
			"new.FedMedian(), **NEW", "old.FedAvg(**OLD)"}, // the last makes a list of named tensors
	} {
		script, x := flowerClients(t, api)
		var reference []map[string]float64
		if err := json.Unmarshal(script.output(t, "reference", strategies...), &reference); err != nil {
			t.Fatal(err)
		}
		for i, strategy := range strategies {
			x.Strategy = script.serve(strategy)
			whole, snapshots := snapshotsOf(t, x, RunConfig{Workers: 1})
			if len(reference[i]) < 23 {
				t.Fatalf("%s: Flower reports %v, want 22 parameters and a metric", strategy, reference[i])
			}
			for name, want := range reference[i] {
				got, ok := whole.Details[x.Rounds-1].Metrics["server."+name]
				if !ok || math.Abs(got-want) > 1e-5*max(1, math.Abs(want)) {
					t.Errorf("%s: %s is %v, want %v", strategy, name, got, want)
				}
			}
			if i == 0 {
				checkFlowerResumes(t, x, whole, snapshots[0])
			}
		}
	}
}

func TestFlowerStrategiesRunOrAreRefused(t *testing.T) {
	tier.Flower.Require(t)
	script, _ := flowerClients(t, "old")
	script.output(t, "unittest")
}

func TestFlowerStrategiesWithBuiltInClients(t *testing.T) {
	tier.Flower.Require(t)
	script, _ := flowerClients(t, "old")
	x := Experiment{Data: dataset.DataSettings{Name: "shop", Examples: 400, Users: 20},
		Partition: partition.Settings{Kind: "natural", Nodes: 8}, Rounds: 3,
		Architecture: model.Architecture{Name: "logistic"},
		Strategy:     fedavg.StrategySettings{Name: "fedprox", Mu: .5},
		Local:        fedavg.LocalSettings{Epochs: 3, Batch: 16, LearningRate: .2}}
	want := resultOf(t, x, RunConfig{}).Final.Loss
	x.Local.Epochs, x.Local.LearningRate = 1, .01
	for _, strategy := range []string{
		`partial(old.FedProx, on_fit_config_fn=lambda r: dict(lr=.2, local_epochs=3, server_round=r))`,
		`new.FedProx, train_config=ConfigRecord({"lr": .2, "local-epochs": 3})`,
	} {
		x.Strategy = script.serve(strategy)
		x.Strategy.Settings = map[string]any{"proximal_mu": .5}
		if got := resultOf(t, x, RunConfig{}).Final.Loss; math.Abs(got-want) > 1e-5 {
			t.Errorf("%s: the loss is %v, want %v", strategy, got, want)
		}
	}

	// Flower's own sampling is reproducible, and a class gets its initial_parameters from choir.
	x.Strategy = script.serve(`partial(old.FedAdam, fraction_fit=.5,
		fit_metrics_aggregation_fn=lambda results: {"clients": len(results)})`)
	x.Cohort.Nodes = 3
	whole, snapshots := snapshotsOf(t, x, RunConfig{})
	if got := strings.Join(whole.Details[0].Warnings, "; "); !strings.Contains(got, "cohort has 3") {
		t.Errorf("the warnings are %q, want one about the cohort", got)
	}
	if got := whole.Details[x.Rounds-1].Metrics["server.clients"]; got != 4 {
		t.Errorf("%v clients trained, want 4", got)
	}
	checkFlowerResumes(t, x, whole, snapshots[0])

	for strategy, want := range map[string]string{
		`new.FedAvg()`:      "pass its class",
		`new.FedAvg, **NEW`: "initial_arrays has 12 arrays; expected 2",
		`new.FedAvg, train_config={"momentum": .9}`: `no setting "momentum"`,
	} {
		x.Strategy = script.serve(strategy)
		x.Strategy.Settings = map[string]any{"fraction_train": .5}
		_, err := Run(testseed.Context(t), x, RunConfig{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", strategy, err, want)
		}
	}
}
