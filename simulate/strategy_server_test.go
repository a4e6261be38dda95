package simulate

import (
	"bytes"
	"math"
	"reflect"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/attack"
)

// pythonFedAvg starts every test strategy.
const pythonFedAvg = `
import os, random, warnings
import choir, numpy as np
def fedavg(model, updates, server):
    total = sum(u.weight for u in updates)
    return {k: v + sum(u.weight * u.delta[k].astype(float) for u in updates) / total
            for k, v in model.items()}
`

func withPythonStrategy(t *testing.T, x Experiment, script string) Experiment {
	x.Strategy = fedavg.StrategySettings{Name: externalStrategyName,
		Command: python.Strategy(t, t.TempDir(), "numpy", pythonFedAvg+script)}
	return x
}

func checkSameRounds(t *testing.T, external, builtin Experiment) {
	t.Helper()
	got, want := resultOf(t, external, RunConfig{Workers: 3}), resultOf(t, builtin, RunConfig{})
	// A small trainer's deltas are summed in float64, but a strategy receives them as float32.
	for i := range min(len(got.Series), len(want.Series)) {
		g, w := &got.Series[i], want.Series[i]
		if builtin.Architecture.IsExternal() && math.Abs(g.Loss-w.Loss) < 1e-6 {
			g.Loss = w.Loss
			g.BytesUp = w.BytesUp // exact values have varying lengths
			g.ModelDigest = w.ModelDigest
		}
	}
	if !reflect.DeepEqual(got.Series, want.Series) {
		t.Errorf("got  %+v\nwant %+v", got.Series, want.Series)
	}
}

// Sums of these updates are exact in float64, so even the digests agree.
func TestPythonFedAvgEqualsBuiltIn(t *testing.T) {
	tier.Python.Require(t)
	_, trainer := logisticPair(t)
	recommender := smallShop(t, model.RecommendBoth)
	recommender.Rounds = 3
	for name, x := range map[string]Experiment{
		"plain": small(), "unequal sizes": skewed(), "trainer": trainer, "codec": shadowed(),
		"recommender": recommender, "early stopping": spoilt(),
		"attack": withAttack(fedavg.RobustSettings{}, attack.Settings{Share: .25, Attack: "mimic"}),
		"fleet": fleetOf(FleetSettings{Dropout: .2, OverSelection: .4,
			Speed: SpeedSettings{Examples: 10, Spread: 1}}),
	} {
		t.Run(name, func(t *testing.T) {
			x.Strategy, x.Own.Strategy = fedavg.StrategySettings{Name: "fedavg"}, nil
			checkSameRounds(t, withPythonStrategy(t, x, "choir.serve_strategy(fedavg)"), x)
		})
	}
}

func TestPythonStrategyConfiguresClients(t *testing.T) {
	tier.CostlyPython.Require(t)
	_, trainer := logisticPair(t)
	for _, x := range []Experiment{small(), trainer} {
		external := withPythonStrategy(t, x, `
choir.serve_strategy(fedavg, select=lambda model, s: {c: s.settings for c in s.sampled})`)
		external.Strategy.Settings = map[string]any{"learning_rate": .03, "epochs": 4, "mu": .5}
		x.Local.LearningRate, x.Local.Epochs = .03, 4
		x.Strategy = fedavg.StrategySettings{Name: "fedprox", Mu: .5}
		checkSameRounds(t, external, x)

		x.Fleet.Speed.Examples, external.Fleet.Speed.Examples = 10, 10
		external.Local.Epochs, external.Local.Steps = 0, 2
		checkSameRounds(t, external, x)

		external.Strategy.Settings = map[string]any{"learning_rate": .03, "steps": 7, "mu": .5}
		external.Local.Epochs, external.Local.Steps, x.Local.Epochs, x.Local.Steps = 3, 0, 0, 7
		checkSameRounds(t, external, x)
	}
}

func TestPythonStrategySelectsClients(t *testing.T) {
	tier.Python.Require(t)
	r := resultOf(t, withPythonStrategy(t, small(), `
def start(model, server):
    return {k: 0 * v for k, v in model.items()}
def select(model, server):
    assert server.examples == [100] * 8 and len(server.sampled) == 5
    return {c: {"epochs": c + 1} for c in np.arange(2 * (server.round - 1))[::-1]}
def aggregate(model, updates, server):
    assert [u.client for u in updates] == list(range(2 * (server.round - 1)))
    for values in model.values():
        assert not values.any()
        values += 1
    for u in updates:
        assert u.weight == 100 and u.metrics["loss"] > 0
        assert u.metrics["steps"] == 10 * (u.client + 1)
        assert all((u.model[k] == u.delta[k]).all() for k in model)
    return start(model, server)
choir.serve_strategy(aggregate, select=select, start=start)`), RunConfig{})
	for i, m := range r.Series {
		if m.Counted != 2*i {
			t.Errorf("round %d has %d updates, want %d", m.Round, m.Counted, 2*i)
		}
	}
	want := []SkippedRound{{1, "the strategy selected no clients"}}
	if !reflect.DeepEqual(r.Skipped, want) {
		t.Errorf("skipped %v, want %v", r.Skipped, want)
	}
}

func TestPythonStrategyExchangesValuesWithTrainers(t *testing.T) {
	tier.Python.Require(t)
	x := withTrainer(t, counting(t), "json", strings.Replace(counter, "    return 1\n", `
    assert task.settings["kept"] == "yes" and type(task.settings["own"]) is float
    task.metrics["tiny"] = task.settings["own"] * 1e-12
    return 7
`, 1))
	x.Settings, x.Architecture.Personal = map[string]any{"kept": "yes", "own": 0}, []string{"count"}
	checkCounted(t, resultOf(t, withPythonStrategy(t, x, `
def aggregate(model, updates, server):
    assert list(model) == ["w"] and list(server.fixed) == ["count"]
    assert [(u.weight, u.metrics["tiny"]) for u in updates] == [(7, c * 1e-12) for c in range(3)]
    return fedavg(model, updates, server)
choir.serve_strategy(aggregate, select=lambda m, s: {c: {"own": float(c)} for c in s.sampled})`),
		RunConfig{}))
}

func TestPythonStrategyAggregatesRunningStatistics(t *testing.T) {
	tier.Python.Require(t)
	x := withTrainer(t, counting(t), "json", `
import choir
@choir.trainer
def train(model, rows, task):
    model["bn.running_var"][0] += 5 * task.node_settings["partition-id"]
    return 1
@choir.evaluator
def evaluate(model, task):
    return 1, None, abs(model["bn.running_var"][0])
choir.serve({"a": [0, 0], "bn.running_mean": [0], "bn.running_var": [1]})`)
	attacked := x
	attacked.Fleet.Liars.Attack, attacked.Fleet.Liars.Nodes = "sign-flip", 2
	want := resultOf(t, attacked, RunConfig{}).ModelDigest
	attacked = withPythonStrategy(t, attacked, "choir.serve_strategy(fedavg)")
	if got := resultOf(t, attacked, RunConfig{}).ModelDigest; got != want {
		t.Errorf("under attack, the model is %s, but %s with built-in FedAvg", got, want)
	}
	x = withPythonStrategy(t, x, "choir.serve_strategy(lambda model, updates, _: updates[2].model)")
	for _, x.Compression.Range = range []float64{0, 1} {
		if r := resultOf(t, x, RunConfig{}); r.Final.Loss != 41 || r.Saturated != 0 {
			t.Errorf("the variance is %v after %d clamps, want 1 + 4 × 10", r.Final.Loss, r.Saturated)
		}
	}
}

func TestPythonStrategyCanKeepUpdates(t *testing.T) {
	tier.Python.Require(t)
	r := resultOf(t, withPythonStrategy(t, small(), `
import copy
kept = []
def aggregate(model, updates, server):
    kept.extend((model, u.model, u if i % 2 else copy.copy(u)) for i, u in enumerate(updates))
    if server.round == 5:
        server.metrics["intact"] = sum(all((start[k] + u.delta[k] == end[k]).all() for k in start)
                                       for start, end, u in kept)
    return updates[0].model
choir.serve_strategy(aggregate)`), RunConfig{})
	if got := r.Details[len(r.Details)-1].Metrics["server.intact"]; got != 25 {
		t.Errorf("%v of 25 updates are intact after later rounds", got)
	}
}

// statefulStrategy averages every client's latest update, and selects clients at random.
const statefulStrategy = `
def select(model, server):
    server.state["calls"] = server.state.get("calls", 0) + 1
    return {server.rng.choice(server.available), random.choice(server.available),
            np.random.choice(server.available), server.state["calls"] % server.clients}
def aggregate(model, updates, server):
    server.state.setdefault("latest", {}).update({u.client: u for u in updates})
    return fedavg(model, server.state["latest"].values(), server)
`

func TestPythonStrategyResumesWithState(t *testing.T) {
	tier.Python.Require(t)
	timed := withCodec(small())
	timed.Fleet.Speed = SpeedSettings{Examples: 10, Spread: 1}
	withState := withTrainer(t, counting(t), "json", strings.Replace(counter, "    return 1\n", `
    task.state["sum"] = task.state.get("sum", 0) + model["w"][0]
    model["w"][0] += task.state["sum"]
    return 1
`, 1))
	for _, x := range []Experiment{timed, counting(t, "count"), withState} {
		checkResumes(t, withPythonStrategy(t, x,
			statefulStrategy+"choir.serve_strategy(aggregate, select=select)"))
	}
}

func TestPythonStrategyFailureLeavesCheckpoint(t *testing.T) {
	tier.CostlyPython.Require(t)
	x := withPythonStrategy(t, small(), statefulStrategy+`
def faulty(function):
    def call(model, *args):
        server = args[-1]
        where, _, fault = os.environ.get("FAULT", "").partition(": ")
        if server.round == 3 and where == function.__name__:
            return eval(fault)
        return function(model, *args)
    return call
choir.serve_strategy(faulty(aggregate), select=faulty(select))`)
	whole := resultOf(t, x, RunConfig{})
	for fault, want := range map[string]string{
		"aggregate: 1 / 0":                 `strategy.py", line`,
		"aggregate: os._exit(3)":           "strategy: the process exited: exit status 3",
		"aggregate: None":                  "returned NoneType",
		"aggregate: {}":                    "no tensor layers.0.weight",
		"aggregate: {**model, 'extra': 1}": "tensor 'extra'",

		"aggregate: {**model, 'layers.0.bias': [0]}": "layers.0.bias with shape (1,); expected (16,)",

		"aggregate: {k: v * np.nan for k, v in model.items()}": "NaN or infinity in tensor " +
			"layers.0.weight",
		"aggregate: server.state.update(f=lambda: 0) or model": "can be pickled",

		"select: [8]":                      "client 8, which is not in server.available",
		"select: [1, 1]":                   "client 1 twice",
		"select: {1: {'lr': 1}}":           `no setting "lr"`,
		"select: {1: {'epochs': 1.5}}":     "epochs is 1.5; expected an integer",
		"select: {1: {'mu': np.zeros(2)}}": "client setting mu",
	} {
		t.Setenv("FAULT", fault)
		var file bytes.Buffer
		r, err := Run(t.Context(), x, RunConfig{Keep: func(s *Snapshot) error {
			file.Reset()
			_, err := s.WriteTo(&file)
			return err
		}})
		if err == nil || !strings.Contains(err.Error(), want) || r.Rounds != 2 || r.Diverged != "" {
			t.Fatalf("%s: %v; want %q in round 3", fault, err, want)
		}
		last, err := ReadSnapshot(&file)
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv("FAULT", "")
		if got := resultOf(t, x, RunConfig{Start: last}); got.ModelDigest != whole.ModelDigest {
			t.Errorf("%s: the resumed run has another model", fault)
		}
	}
}

func TestExternalStrategyRejectsSettings(t *testing.T) {
	for want, change := range map[string]func(*Experiment, *RunConfig){
		"requires a command":       func(x *Experiment, _ *RunConfig) { x.Strategy.Command = nil },
		"under strategy.settings":  func(x *Experiment, _ *RunConfig) { x.Strategy.Mu = 1 },
		"applies only to external": func(x *Experiment, _ *RunConfig) { x.Strategy.Name = "fedavg" },
		"never runs a job's code":  func(_ *Experiment, c *RunConfig) { c.Fidelity = System },
		"robust: rule cannot":      func(x *Experiment, _ *RunConfig) { x.Robust.Rule = "median" },
		"needs each update":        func(x *Experiment, _ *RunConfig) { x.Privacy.Updates = "masked" },
		"differential privacy":     func(x *Experiment, _ *RunConfig) { x.Privacy.Protect = "node" },
		"unsupported value": func(x *Experiment, _ *RunConfig) {
			x.Strategy.Settings = map[string]any{"a": math.NaN()}
		},
	} {
		x, cfg := small(), RunConfig{}
		x.Strategy = fedavg.StrategySettings{Name: externalStrategyName, Command: []string{"unused"}}
		change(&x, &cfg)
		if err := Check(x, cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
