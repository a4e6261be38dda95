//go:build unix

package trainer

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// Each of these clients adds three things to its i-th array: i, the step from pyproject.toml, and
// the number of times its node has trained before. There are twelve arrays, so that sorting their
// names as strings gives a different order.
const flowers = `
import os
os.environ["FLWR_TELEMETRY_ENABLED"] = "0"
import choir, numpy as np, flwr.common as c
from flwr.client import Client, ClientApp, NumPyClient
first = [np.zeros(1) for i in range(12)]

def stepped(arrays, context):
    assert arrays[0].dtype == "float64"
    seen = context.state.setdefault("seen", c.ConfigRecord({"n": 0}))
    seen["n"] += 1
    return [a + i + context.run_config["my.step"] + seen["n"] - 1 for i, a in enumerate(arrays)]

def told(config, context):
    if context is own:
        return {"sum": [config["job"], 1]}
    assert config["job"] == context.run_config["job"]
    return {"sum": [config["job"], float(context.node_config["node"])]}

def scalars(metrics):
    return {f"sum.{i}": v for i, v in enumerate(metrics["sum"])}

def mod(msg, context, call):
    assert (msg.metadata.run_id, msg.metadata.dst_node_id) == (context.run_id, context.node_id)
    return call(msg, context)

app = ClientApp(mods=[mod])
@app.train()
def train(msg, context):
    msg.content["config"]["proximal-mu"]
    arrays = c.ArrayRecord(stepped(msg.content["arrays"].to_numpy_ndarrays(), context))
    metrics = c.MetricRecord({"num-examples": 4, **told(msg.content["config"], context)})
    return c.Message(c.RecordDict({"arrays": arrays, "metrics": metrics}), reply_to=msg)
@app.evaluate()
def evaluate(msg, context):
    metrics = c.MetricRecord({"num-examples": 4, "eval_acc": .75, "test_logloss": .5})
    return c.Message(c.RecordDict({"metrics": metrics}), reply_to=msg)

class Plain(NumPyClient):
    def __init__(self, context):
        self.mine = context
    def fit(self, arrays, config):
        config["proximal_mu"]
        return stepped(arrays, self.mine), 4, {"note": "a text", **scalars(told(config, self.mine))}
    def evaluate(self, arrays, config):
        return .5, 4, {"accuracy": .75}

class Raw(Client):
    def __init__(self, context):
        self.inner = Plain(context).to_client()
    def get_parameters(self, ins):
        return c.GetParametersRes(c.Status(c.Code.OK, ""), c.ndarrays_to_parameters(first))
    def fit(self, ins):
        return self.inner.fit(ins)
    def evaluate(self, ins):
        return self.inner.evaluate(ins)

def client_fn(context):
    return Plain(context).to_client()
own = c.Context(0, 0, {}, c.RecordDict(), {"my.step": 100})
save = dict(start=first) if "--save" in __import__("sys").argv else {}
`

func TestTrainersOfFlower(t *testing.T) {
	tier.Flower.Require(t)
	python.With(t, "flwr")
	for _, c := range []struct {
		serve    string
		restarts bool // true if the node stores the client's state
		mu       float64
	}{
		{"app, **save", true, 1},
		{"app, start={f'{9 - i}th': a for i, a in enumerate(first)}", true, 1},
		{"client_fn, **save", true, 1},
		{"ClientApp(client_fn, [mod]), start=lambda: first", true, 0},
		{"ClientApp(lambda context: Raw(context))", true, 0},
		{"Plain(own), **save", false, 1},
		{"Plain(own).to_client(), **save", false, 1},
		{"Raw(own)", false, 1},
	} {
		t.Run(c.serve, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "pyproject.toml"),
				[]byte("[tool.flwr.app.config]\nmy.step = 100"), 0o644); err != nil {
				t.Fatal(err)
			}
			command, start := python.Packaged(t, dir, "flwr", flowers+"choir.serve("+c.serve+")")
			a := model.Architecture{Model: start}
			cfg := Config{Command: command, Settings: map[string]any{"node": 1}}
			p, m := opened(t, cfg, a)
			_, state := flowerRound(t, p, m, nil, c.mu)
			if c.restarts {
				p, _ = opened(t, cfg, a)
			}
			got, _ := flowerRound(t, p, m, state, c.mu)
			want := []float32{101, 102, 111, 112, 103, 104, 105, 106, 107, 108, 109, 110}
			if strings.Contains(c.serve, "th'") {
				want = []float32{111, 112, 110, 109, 108, 107, 106, 105, 104, 103, 102, 101}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%v, want %v", got, want)
			}
		})
	}
}

// An app written as in Flower's quickstart imports nothing from flwr.client or flwr.common.
func TestTrainerOfFlowersQuickstart(t *testing.T) {
	tier.Flower.Require(t)
	t.Parallel()
	command, start := python.Packaged(t, t.TempDir(), "flwr", `
import os
os.environ["FLWR_TELEMETRY_ENABLED"] = "0"
import choir, numpy
from flwr.app import ArrayRecord, Context, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
app = ClientApp()
@app.train()
def train(msg: Message, context: Context):
    arrays = ArrayRecord([a + 1 for a in msg.content["arrays"].to_numpy_ndarrays()])
    metrics = MetricRecord({"num-examples": 4})
    return Message(content=RecordDict({"arrays": arrays, "metrics": metrics}), reply_to=msg)
choir.serve(app, start=ArrayRecord([numpy.array([1., 2])]))`)
	p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
	_, got, err := trained(t.Context(), p, m, "", fedavg.LocalConfig{Epochs: 1})
	if err != nil || !slices.Equal(got, []float32{2, 3}) {
		t.Errorf("%v, %v", got, err)
	}
}

// flowerRound evaluates and trains, and returns the parameters and the state that the node keeps.
func flowerRound(
	t *testing.T, p *Program, m *model.Model, state []byte, mu float64,
) (params []float32, kept []byte) {
	t.Helper()
	s, err := p.Open(m, Caller{Node: "n1"})
	if err != nil {
		t.Fatal(err)
	}
	s.Personal, s.Settings, s.Reports = state, []byte(`{"job": 2.5}`), true
	if e, err := s.Evaluate(t.Context()); err != nil || e.Correct != 3 || e.MeanLoss() != .5 {
		t.Fatalf("%+v, %v", e, err)
	}
	_, examples, err := s.Train(t.Context(), fedavg.LocalConfig{Epochs: 1, Mu: mu},
		func(_ int, part []float32) { params = append(params, part...) })
	if err != nil || examples != 4 {
		t.Fatalf("%d examples, %v", examples, err)
	}
	metrics := map[string]int64{}
	for _, m := range s.Trained {
		metrics[m.Name] = m.Millionths()
	}
	if !maps.Equal(metrics, map[string]int64{"train.sum.0": 2.5e6, "train.sum.1": 1e6}) {
		t.Errorf("its metrics are %v", metrics)
	}
	if s.Erasable != len(s.Personal) {
		t.Errorf("an erasure destroys %d of the state's %d bytes", s.Erasable, len(s.Personal))
	}
	return params, s.Personal
}

// The single-file SDK runs a client without get_parameters, and reports what it cannot do on its
// own.
func TestSingleFileNamesTheFix(t *testing.T) {
	tier.Python.Require(t)
	const script = `
import choir, os
class Client:
    def fit(self, arrays, config):
        return [a + 1 for a in arrays], 1, {}
class Estimator:
    get_params = fit = None
eval(os.environ.get("SERVE", "choir.serve(Client(), start=[[1., 2]] if '--save' in os.sys.argv else None)"))`
	command, start := python.Trainer(t, t.TempDir(), "numpy", script)
	p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
	_, got, err := trained(t.Context(), p, m, "", fedavg.LocalConfig{Epochs: 1})
	if err != nil || !slices.Equal(got, []float32{2, 3}) {
		t.Errorf("%v, %v", got, err)
	}
	for serve, want := range map[string]string{
		"Client()": "start=", "Estimator()": "needs choir's wheel", "{}, start=[]": "start is for",
		"7": "does not support",
	} {
		c := exec.Command(command[0], command[1], "--save", start)
		c.Env = append(c.Environ(), "SERVE=choir.serve("+serve+")")
		if out, err := c.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %s, want %q", serve, out, want)
		}
	}
}
