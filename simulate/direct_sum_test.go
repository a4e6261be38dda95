package simulate

import (
	"errors"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/partition"
)

// encodedFedAvg is FedAvg under another type, so that its updates are encoded as on a node.
type encodedFedAvg struct{ fedavg.FedAvg }

// checkDirectSum compares a direct sum with that of encoded updates, and returns its result.
func checkDirectSum(t *testing.T, x Experiment, workers ...int) (got *Result) {
	t.Helper()
	encoded := x
	encoded.Own.Strategy = encodedFedAvg{}
	want := resultOf(t, encoded, RunConfig{Workers: 1})
	for _, n := range workers {
		got = resultOf(t, x, RunConfig{Workers: n})
		if got.ModelDigest != want.ModelDigest || got.BytesUp != want.BytesUp {
			t.Errorf("%d workers: model %s from %d bytes, want %s from %d",
				n, got.ModelDigest, got.BytesUp, want.ModelDigest, want.BytesUp)
		}
	}
	return got
}

func TestDirectSumEqualsEncodedUpdates(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 4}, Rounds: 2}, "json", `
import choir, random
@choir.trainer
def train(model, rows, task):
    node = task.node_settings["partition-id"]
    task.metrics["direct"] = bool(task.summed)
    for i in range(0, 60_000, 7):
        model["abc"[i % 3]][i] += random.gauss(0, 1e-9 ** node)
    model["small"][node] += random.random() * task.settings.get("scale", 1)
    return 1 + 1000 * node
choir.serve({**{name: [0.] * 70_000 for name in "abc"}, "small": [1.] * 4})`)
	if r := checkDirectSum(t, x, 1, 2); r.Metrics["train.direct"] != 1 {
		t.Errorf("the trainer was not offered a sum: %v", r.Metrics)
	}

	for _, scale := range []float64{1e30, 1e300} {
		x.Settings = map[string]any{"scale": scale}
		x.Own.Strategy = nil
		_, got := Run(t.Context(), x, RunConfig{Workers: 1})
		x.Own.Strategy = encodedFedAvg{}
		_, want := Run(t.Context(), x, RunConfig{Workers: 1})
		if !errors.Is(got, model.ErrDiverged) || want == nil || got.Error() != want.Error() {
			t.Errorf("scale %g: %v, want %v", scale, got, want)
		}
	}
}

// The CPU takes the place of a GPU. The third node's steps are too fine for an exact sum in
// float64, and the fourth node's lie below the protocol's range. The last node's values are ties.
// Two of the matrices have a value besides their zeros, because constant ones are exact.
func TestSumOnTheDeviceEqualsEncodedUpdates(t *testing.T) {
	tier.Python.Require(t)
	t.Parallel()
	x := Experiment{Partition: partition.Settings{Nodes: 6}, Rounds: 2}
	x.Architecture = model.Architecture{Name: model.ExternalName, Personal: []string{"own"}}
	x.Trainer.Command, x.Architecture.Model = python.Packaged(t, t.TempDir(), "torch", `
import choir, torch
choir._has_room = lambda device, size: True
net = torch.nn.Module()
net.register_buffer("conv", torch.zeros(520, 40, 7, 7).to(memory_format=torch.channels_last))
net.register_buffer("brain", torch.zeros(90, 100, dtype=torch.bfloat16))
net.conv[-1, -1, -1, -1] = net.brain[-1, -1] = 1
for name, shape in {"frozen": (64, 64), "small": (9,), "own": (2,)}.items():
    net.register_buffer(name, torch.ones(shape))
summed, train_and_store = [], choir._REQUESTS["train"]
def note(*args):
    reply, body = train_and_store(*args)
    summed.append("summed_weight" in reply)
    return reply, body
choir._REQUESTS["train"] = note
@choir.trainer
def train(model, rows, task):
    node = task.node_settings["partition-id"]
    for tensor in model.conv, model.brain, model.small, model.own:
        tensor += torch.randn(tensor.shape) * [1, 1e-3, 1e-11, 1e-20, 30, 0][node]
    if node == 5:
        model.conv[0, 0, 0] += torch.tensor([3, 1.5, 2.5, -0.5, -1.5, 0, 0]) * 2.0 ** -20
        model.conv[0, 0, 0, 0] += 3
    return 3 + node
@choir.evaluator
def evaluate(model, task):
    task.metrics["summed"] = summed[:6]
    return 1, None, float(model.own[0])
choir.serve(net)`)
	r := checkDirectSum(t, x, 1)
	for node, want := range []float64{1, 1, 0, 0, 1, 1} {
		if got := r.Metrics["summed."+string(rune('0'+node))]; got != want {
			t.Errorf("node %d: summed is %v, want %v", node, got, want)
		}
	}
}

// This trainer claims that it has summed its update, but exits instead of returning the sum.
func TestALostSumFailsTheRound(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 1}, Rounds: 1}, "json", `
import choir
choir._REQUESTS["train"] = lambda *args: ({"examples": 1, "summed_weight": 1}, b"")
choir._REQUESTS["sum"] = lambda *args: choir.os._exit(0)
choir.serve({name: [0., 1.] * 35_000 for name in "abc"})`)
	if _, err := Run(t.Context(), x, RunConfig{Workers: 1}); err == nil ||
		!strings.Contains(err.Error(), "the process exited") {
		t.Errorf("got %v", err)
	}
}

// BenchmarkTrainerRound measures a round of 10 nodes that change 11 million parameters, as many as
// ResNet-18 has. It needs NumPy.
func BenchmarkTrainerRound(b *testing.B) {
	x := Experiment{Partition: partition.Settings{Nodes: 10}, Rounds: b.N + 1}
	x.Evaluation.Every = x.Rounds
	x.Architecture.Name = model.ExternalName
	x.Trainer.Command, x.Architecture.Model = python.Trainer(b, b.TempDir(), "numpy", `
import choir, numpy
@choir.trainer
def train(model, rows, task):
    model["w"] += 0.001
    return 1
choir.serve({"w": numpy.zeros(11_000_000, "f4")})`)
	_, err := Run(b.Context(), x, RunConfig{Workers: 1, Progress: func(p Point) {
		if p.Round == 1 {
			b.ResetTimer()
		}
	}})
	if err != nil {
		b.Fatal(err)
	}
}
