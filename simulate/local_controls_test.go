package simulate

import (
	"math"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

func withControls() Experiment {
	return Experiment{Name: "controls", Rounds: 3,
		Data:         dataset.DataSettings{Name: "shop", Examples: 800, Users: 20},
		Partition:    partition.Settings{Nodes: 4},
		Architecture: model.Architecture{Name: "logistic"},
		Local:        fedavg.LocalSettings{Steps: 7, Batch: 48, RoundDecay: .5}}
}

func TestControlsInBothFidelities(t *testing.T) {
	tier.Long.Require(t)
	for name, change := range map[string]func(*Experiment){
		"scaffold": func(x *Experiment) { x.Strategy.Name = "scaffold" },
		"fltrust":  func(x *Experiment) { x.Robust.Rule = "fltrust" },
		"streamed": func(x *Experiment) { x.Inputs = "piecewise" },
	} {
		x := withControls()
		change(&x)
		want, snapshots := snapshotsOf(t, x, RunConfig{})
		for _, cfg := range []RunConfig{{Fidelity: System}, {Fidelity: Math, Start: snapshots[0]}} {
			if got := resultOf(t, x, cfg).ModelDigest; got != want.ModelDigest {
				t.Errorf("%s, %s: model %s, want %s", name, cfg.Fidelity, got, want.ModelDigest)
			}
		}
	}
}

// A steep decay leaves the first round unchanged, and stops learning in the later ones.
func TestControlsDecayReachesEveryLearner(t *testing.T) {
	tier.Long.Require(t)
	private := func(x *Experiment) {
		x.Local.Steps, x.Local.Batch, x.Local.LearningRate = 0, 0, .1
		x.Privacy = fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 8, SampleRate: .5}
	}
	for name, change := range map[string]func(*Experiment){
		"scaffold": func(x *Experiment) { x.Strategy.Name = "scaffold" },
		"fednova":  func(x *Experiment) { x.Strategy.Name = "fednova" },
		"q-fedavg": func(x *Experiment) { x.Strategy.Name, x.Strategy.Q = "q-fedavg", 1 },
		"fltrust":  func(x *Experiment) { x.Robust.Rule = "fltrust" },
		"fedasync": func(x *Experiment) {
			x.Strategy.Name, x.Fleet.Speed.Examples, x.Cohort.Nodes = "fedasync", 9, 1
		},
		"DP-SGD": private,
		"shared noise": func(x *Experiment) {
			private(x)
			x.Privacy.Updates, x.Privacy.Noise, x.Privacy.HideAmong = mechanism.Masked, "shared", 3
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := withControls()
			change(&x)
			x.Local.RoundDecay = 0
			plain := resultOf(t, x, RunConfig{}).Series
			x.Local.RoundDecay = .01
			got := resultOf(t, x, RunConfig{}).Series
			if got[0].Loss != plain[0].Loss ||
				math.Abs(got[2].Loss-got[0].Loss) > math.Abs(plain[2].Loss-plain[0].Loss)/10 {
				t.Errorf("with decay %+v, without %+v", got, plain)
			}
		})
	}
}

func TestControlsDuration(t *testing.T) {
	x := withControls()
	x.Rounds, x.Local.Batch, x.Fleet.Speed.Examples = 1, 10, 10
	for _, x.Strategy.Name = range []string{"fedavg", "fedasync"} {
		var seconds float64
		resultOf(t, x, RunConfig{Progress: func(p Point) { seconds = p.Seconds }})
		if math.Abs(seconds-7) > 1e-9 {
			t.Errorf("%s: 7 steps of a second take %v seconds", x.Strategy.Name, seconds)
		}
	}
}

func TestControlsRefusals(t *testing.T) {
	for want, change := range map[string]func(*Experiment){
		"cannot be combined with epochs": func(x *Experiment) { x.Local.Epochs = 1 },
		"steps is -1":                    func(x *Experiment) { x.Local.Steps = -1 },
		"at most 1000000":                func(x *Experiment) { x.Local.Steps = 1e7 },
		"round_decay is 1.5":             func(x *Experiment) { x.Local.RoundDecay = 1.5 },
		"fedsgd takes one step":          func(x *Experiment) { x.Strategy.Name = "fedsgd" },
		"remove fleet.partial":           func(x *Experiment) { x.Fleet.Partial = true },
		"local needs":                    func(x *Experiment) { x.Architecture.Name = "trees" },
		"set privacy.steps": func(x *Experiment) {
			x.Privacy = fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 8}
		},
	} {
		x := withControls()
		change(&x)
		if err := Check(x, RunConfig{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestControlsWithTrainer(t *testing.T) {
	tier.Programs.Require(t)
	own, external := logisticPair(t)
	own.Local.Epochs, own.Local.Steps, own.Local.RoundDecay = 0, 3, .5
	for _, own.Strategy.Name = range []string{"scaffold", "fednova", "feddyn"} {
		external.Local, external.Strategy = own.Local, own.Strategy
		want, got := resultOf(t, own, RunConfig{}), resultOf(t, external, RunConfig{Workers: 1})
		if math.Abs(got.Final.Loss-want.Final.Loss) > 1e-5 {
			t.Errorf("%s: the loss is %v, want %v", own.Strategy.Name, got.Final.Loss, want.Final.Loss)
		}
	}
}

func TestControlsWithFlowerApp(t *testing.T) {
	tier.Flower.Require(t)
	x := Experiment{Partition: partition.Settings{Nodes: 1}, Rounds: 2,
		Local: fedavg.LocalSettings{Steps: 5}, Architecture: model.Architecture{Name: "external"}}
	x.Trainer.Command, x.Architecture.Model = python.Packaged(t, t.TempDir(), "flwr", `
import choir, numpy
from flwr.client import ClientApp
from flwr.common import Message, MetricRecord, RecordDict
app = ClientApp()
@app.train()
def train(message, context):
    config, metrics = message.content["config"], MetricRecord({"num-examples": 1})
    if config["server-round"] == 1:
        metrics["steps"] = config["local-steps"]
    return Message(RecordDict({"arrays": message.content["arrays"], "m": metrics}), reply_to=message)
choir.serve(app, start=[numpy.zeros(1, "float32")])`)
	_, err := Run(t.Context(), x, RunConfig{Workers: 1})
	if err == nil || !strings.Contains(err.Error(), "round 2: train: ValueError: local.steps is 5") {
		t.Errorf("got %v, want a failure in the round without the metric", err)
	}
}

func TestTaskState(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 3}, Rounds: 4}, "json", `
import choir
@choir.trainer
def train(model, rows, task):
    assert task.state.setdefault("node", task.node) == task.node
    model["own"][0] += 1
    task.state["count"] = task.state.get("count", 0) + 1
    model["w"][0] += task.state["count"] / 100
    return 1
@choir.evaluator
def evaluate(model, task):
    assert task.state.pop("count", 0) == model["own"][0]
    return 1, None, model["w"][0]
choir.serve({"w": [0], "own": [0]})`)
	x.Architecture.Personal = []string{"own"}
	whole := checkResumes(t, x)
	checkCounted(t, whole)
	if got := resultOf(t, x, RunConfig{Fidelity: System}); got.ModelDigest != whole.ModelDigest {
		t.Errorf("fidelity system ends at %v, want %v", got.Final.Loss, whole.Final.Loss)
	}
}

func TestTaskStateKeepsAnOptimiser(t *testing.T) {
	tier.CostlyPython.Require(t)
	x := withTrainer(t, withControls(), "torch", `
import choir, numpy, torch
@choir.trainer
def train(model, rows, task):
    adam = torch.optim.Adam(model.parameters())
    if task.state:
        adam.load_state_dict(task.state["adam"])
        task.state["array"] += 1
        assert task.state["half"].dtype == torch.bfloat16 and task.state["bias"].requires_grad
    for epoch in range(task.epochs):
        for x, y in rows:
            adam.zero_grad()
            (model(x)[:, 0] - y).square().mean().backward()
            adam.step()
    assert adam.state[model.bias]["step"] == 7 * task.round
    task.state = {"adam": adam.state_dict(), "array": numpy.ones(2), "bias": model.bias,
                  "half": model.weight.bfloat16()}
choir.serve(torch.nn.Linear(22, 1))`)
	whole, snapshots := snapshotsOf(t, x, RunConfig{Workers: 2})
	got := resultOf(t, x, RunConfig{Workers: 1, Start: snapshots[0]})
	if got.ModelDigest != whole.ModelDigest {
		t.Errorf("resumed model %s, want %s", got.ModelDigest, whole.ModelDigest)
	}
}
