package simulate

import (
	"encoding/json"
	"maps"
	"math"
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

// withTrainer replaces the experiment's architecture with an external trainer script.
func withTrainer(t *testing.T, x Experiment, needs, script string) Experiment {
	x.Architecture = model.Architecture{Name: model.ExternalName}
	x.Trainer.Command, x.Architecture.Model = python.Trainer(t, t.TempDir(), needs, script)
	return x
}

// logisticPair returns two equivalent experiments: one with choir's logistic regression, and one
// with the example trainer in plain Python. Both start from the same weights. A batch contains all
// rows, so their order does not matter.
func logisticPair(t *testing.T) (own, external Experiment) {
	own = Experiment{Name: t.Name(),
		Data:      dataset.DataSettings{Name: "shop", Examples: 400, Users: 20},
		Partition: partition.Settings{Kind: "natural", Nodes: 4}, Rounds: 3,
		Architecture: model.Architecture{Name: "logistic"},
		Local:        fedavg.LocalSettings{Epochs: 3, Batch: 400, LearningRate: .5}}
	trial, err := newTrial(own, RunConfig{})
	if err != nil {
		t.Fatal(err)
	}
	first := trial.initialParams()
	weights, _ := json.Marshal(first[:len(first)-1])
	return own, withTrainer(t, own, "json",
		strings.Replace(python.Example(t, "plain.py"), "[0] * FEATURES", string(weights), 1))
}

func resultOf(t *testing.T, x Experiment, cfg RunConfig) *Result {
	t.Helper()
	r, err := Run(testseed.Context(t), x, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// Strategies, robust rules, clipping and compression have the same effect on an external trainer's
// model as on a built-in model.
func TestTrainerLearnsAsChoirDoes(t *testing.T) {
	tier.Programs.Require(t)
	own, external := logisticPair(t)
	for name, change := range map[string]func(*Experiment){
		"fedavg":   func(x *Experiment) {},
		"fedprox":  func(x *Experiment) { x.Strategy.Name, x.Strategy.Mu = "fedprox", 1 },
		"scaffold": func(x *Experiment) { x.Strategy.Name = "scaffold" },
		"feddyn":   func(x *Experiment) { x.Strategy.Name, x.Strategy.Alpha = "feddyn", .3 },
		"fednova":  func(x *Experiment) { x.Strategy.Name, x.Strategy.Mu = "fednova", .2 },
		"q-fedavg": func(x *Experiment) { x.Strategy.Name, x.Strategy.Q = "q-fedavg", 1 },
		"fedadam":  func(x *Experiment) { x.Strategy.Name = "fedadam" },
		"fedsgd":   func(x *Experiment) { x.Strategy.Name, x.Local.Epochs, x.Local.Batch = "fedsgd", 1, 4 },
		"fedasync": func(x *Experiment) { x.Strategy.Name, x.Strategy.Mu, x.Fleet.Speed.Examples = "fedasync", 1, 9 },
		"median":   func(x *Experiment) { x.Robust.Rule = "median" },
		"clip":     func(x *Experiment) { x.Privacy.Clip = .1 },
		"6 bits":   func(x *Experiment) { x.Compression.Bits = 6 },
	} {
		a, b := own, external
		change(&a)
		change(&b)
		want, got := resultOf(t, a, RunConfig{}).Final, resultOf(t, b, RunConfig{Workers: 1}).Final
		if math.Abs(got.Loss-want.Loss) > 1e-5 {
			t.Errorf("%s: the loss is %v, want %v", name, got.Loss, want.Loss)
		}
	}
}

// The same seed gives the same model with any number of trainer processes, and with real
// coordinators and nodes. This also holds with personal tensors.
func TestTrainerInBothFidelities(t *testing.T) {
	tier.Programs.Require(t)
	_, x := logisticPair(t)
	x.Local.Batch, x.Architecture.Personal = 16, []string{"bias"}
	want := resultOf(t, x, RunConfig{Workers: 1}).ModelDigest
	for _, f := range []Fidelity{Math, System} {
		if got := resultOf(t, x, RunConfig{Workers: 2, Fidelity: f}).ModelDigest; got != want {
			t.Errorf("%s: model %s, want %s", f, got, want)
		}
	}
}

func TestTrainerWithOwnData(t *testing.T) {
	tier.Python.Require(t)
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 3}, Rounds: 5}, "numpy",
		python.Example(t, "flower.py"))
	if got := resultOf(t, x, RunConfig{}).Final; got.Accuracy < .8 || got.Loss > .5 {
		t.Errorf("%+v", got)
	}
	x.Strategy.Name, x.Strategy.Mu = "fedprox", 1
	if _, err := Run(t.Context(), x, RunConfig{}); err == nil ||
		!strings.Contains(err.Error(), "did not apply") {
		t.Errorf("a client that ignores μ: %v", err)
	}
}

// Nodes with 1, 2 and 3 examples report 3, 6 and 9, so the weighted mean is 42/6.
func TestTrainerSettingsAndMetrics(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 3}, Rounds: 2,
		Settings: map[string]any{"factor": 3, "on": true, "off": false, "text": "3"}}, "json",
		python.Reporter)
	want := map[string]float64{"f1": 7, "alone": 7, "nodes of": 3, "train.round": -2}
	for _, f := range []Fidelity{Math, System} {
		r := resultOf(t, x, RunConfig{Workers: 1, Fidelity: f})
		if !maps.Equal(r.Metrics, want) || !strings.Contains(strings.Join(r.Notes, ""), "were dropped") {
			t.Errorf("%s: metrics %v, notes %q", f, r.Metrics, r.Notes)
		}
		if !maps.Equal(r.Figures, map[string]float64{"loss": .25}) || r.Decides != "loss" {
			t.Errorf("%s: figures %v, of which %q decides", f, r.Figures, r.Decides)
		}
	}
}
