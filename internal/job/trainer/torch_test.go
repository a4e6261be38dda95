//go:build unix

package trainer

import (
	"bytes"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// variants is a script that saves many modules in one process, each under its own name next to the
// first file.
const variants = `
import choir, sys, torch
from torch.nn import *
class Net(Module):
    def __init__(self):
        super().__init__()
        self.base, self.norm, self.head = Linear(2, 3), BatchNorm1d(3), Linear(3, 1)
    def forward(self, x):
        return self.head(self.norm(self.base(x)).relu())
class Branching(Net):
    def forward(self, x):
        return super().forward(x if x.sum() > 0 else -x)
path, x = sys.argv[2], torch.zeros(1, 2)
def save(name, net, *args, **keys):
    sys.argv[2] = path + name
    choir.serve(net, *args, **keys)
`

func startOf(t *testing.T, a model.Architecture) *model.Model {
	t.Helper()
	m, err := a.ReadExternal(model.Head{}, []int{2}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestRequiresGradDecidesWhatTravels(t *testing.T) {
	tier.CostlyPython.Require(t)
	t.Parallel()
	_, start := python.Trainer(t, t.TempDir(), "torch", variants+`
net = Net()
net.base.requires_grad_(False)
save("base", net)
save("unfrozen", net, freeze=False)
save("gradientless", net.requires_grad_(False))`)
	for _, c := range []struct {
		file             string
		personal, frozen []string
		want             string
	}{
		{"base", nil, nil, "base.bias base.weight"},
		{"base", nil, []string{"base.*", "head.bias"}, "base.bias base.weight head.bias"},
		{"base", []string{"base.bias"}, nil, "base.weight"},
		{"unfrozen", nil, nil, ""}, {"gradientless", nil, nil, ""},
	} {
		m := startOf(t, model.Architecture{Model: start + c.file, Personal: c.personal, Frozen: c.frozen})
		if got := strings.Join(slices.Sorted(maps.Keys(m.External.Frozen)), " "); got != c.want {
			t.Errorf("%+v: %s are frozen", c, got)
		}
	}
}

// A graph is marked only if its predictions match the trainer's. If the first layer is Linear, no
// example input is needed.
func TestGraphsAreMarked(t *testing.T) {
	tier.CostlyPython.Require(t)
	t.Parallel()
	_, start := python.Trainer(t, t.TempDir(), "torch,onnx", variants+`
save("example", Net(), x)
save("guessed", Net())
save("branching", Branching(), x)
save("branching-guessed", Branching())
net = Net()
net.head.register_forward_hook(lambda m, x, y: 2 * y)
save("hook", net, x)
save("hook-guessed", net)
hook = modules.module.register_module_forward_hook(lambda m, x, y: 2 * y if type(m) is Net else y)
save("global-hook", Net(), x)
hook.remove()
choir.predictor(lambda model, x: -model(x))
save("predictor", Net(), x)
save("predictor-guessed", Net())`)
	for name, want := range map[string][2]bool{
		"example": {true, true}, "guessed": {true, true}, "branching": {true}, "hook": {true},
		"global-hook": {true}, "predictor": {true},
		"branching-guessed": {}, "hook-guessed": {}, "predictor-guessed": {},
	} {
		graph := startOf(t, model.Architecture{Model: start + name}).External.Graph
		if got := [2]bool{graph != nil, bytes.Contains(graph, []byte("choir.answers"))}; got != want {
			t.Errorf("%s: graph and mark are %v, want %v", name, got, want)
		}
	}
}

func TestDropLast(t *testing.T) {
	tier.Programs.Require(t)
	command, start := python.Trainer(t, t.TempDir(), "json", faulty)
	p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
	const job = "rows.drop_last = True; model['w'] = [len(rows), sum(len(y) for x, y in rows)]"
	for batch, want := range map[int][]float32{1: {3, 3}, 2: {1, 2}, 3: {1, 3}, 4: {1, 3}} {
		s, err := p.Open(m, Caller{Job: job})
		if err != nil {
			t.Fatal(err)
		}
		s.X, s.Y = make([]float32, 6), make([]float32, 3)
		var got []float32
		steps, _, err := s.Train(t.Context(), fedavg.LocalConfig{Epochs: 2, Batch: batch},
			func(_ int, part []float32) { got = append(got, part...) })
		if err != nil || !slices.Equal(got, want) || steps != 2*int(want[0]) {
			t.Errorf("batches of %d: %v in %d steps, want %v: %v", batch, got, steps, want, err)
		}
	}
}

const lora = `
import choir, os, peft, sys, torch
from torch.nn import *
def base():
    torch.manual_seed(0)
    return Sequential(Linear(2, 50), BatchNorm1d(50), Tanh(), Linear(50, 1))
os.chdir(os.path.dirname(sys.argv[0]))
if sys.argv[1:] == ["load"]:
    print(peft.PeftModel.from_pretrained(base(), ".")(torch.tensor([[1., 2]])).item())
    sys.exit()
net = peft.get_peft_model(base(), peft.LoraConfig(r=2, target_modules=["0"], modules_to_save=["3"]))
@choir.trainer
def train(model, rows, task):
    step = torch.optim.SGD(model.parameters(), lr=.1)
    for x, y in rows:
        step.zero_grad(); model(x).mean().backward(); step.step()
if "--save" in sys.argv:
    net.save_pretrained("own")
    choir._Torch(net, False).save("earlier.safetensors", None)
choir.serve(net)
`

// Only the adapter is sent, and peft can load the export. Training can also start from peft's own
// file, or from a file that uses the module's parameter names.
func TestTrainerOfPeft(t *testing.T) {
	tier.CostlyPython.Require(t)
	t.Parallel()
	dir := t.TempDir()
	command, start := python.Trainer(t, dir, "peft", lora)
	p, _ := opened(t, Config{Command: command}, model.Architecture{Model: start})
	local := fedavg.LocalConfig{Epochs: 1, Rate: .1, Mu: 1}
	trainFrom := func(name string) {
		m := startOf(t, model.Architecture{Model: filepath.Join(dir, name)})
		if _, got, err := trained(t.Context(), p, m, "", local); err != nil || slices.Equal(got, m.Params) {
			t.Errorf("from %s: nothing was trained: %v", name, err)
		}
	}
	trainFrom("own/adapter_model.safetensors")
	defer trainFrom("earlier.safetensors") // runs last because it changes the base model's statistics
	m := startOf(t, model.Architecture{Model: start})
	first := predicted(t, p, m, 1, 2)
	var err error
	if _, m.Params, err = trained(t.Context(), p, m, "", local); err != nil || len(m.Params) != 4+100+51 {
		t.Fatalf("%d parameters, %v", len(m.Params), err)
	}
	file, err := m.Export()
	if err != nil || os.WriteFile(filepath.Join(dir, "adapter_model.safetensors"), file, 0o644) != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(command[0], command[1], "load").Output()
	got, _ := strconv.ParseFloat(strings.TrimSpace(string(out)), 32)
	if want := predicted(t, p, m, 1, 2); err != nil || !near([]float32{float32(got)}, want) || near(first, want) {
		t.Errorf("peft answers %s, want %v, and at first %v: %v", out, want, first, err)
	}
}

func TestTrainerOfKeras(t *testing.T) {
	tier.Python.Require(t)
	t.Parallel()
	command, start := python.Trainer(t, t.TempDir(), "keras,torch", `
import os
os.environ["KERAS_BACKEND"] = "torch"
import choir, keras
net = keras.Sequential([keras.Input([2]), keras.layers.Dense(1, kernel_initializer="zeros")])
net.compile(keras.optimizers.SGD(.5), keras.losses.BinaryCrossentropy(from_logits=True))
@choir.trainer
def train(model, rows, task):
    for x, y in rows:
        model.train_on_batch(x, y)
choir.serve(net)`)
	p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
	m.Params[2] = 1e-6 // Keras' formula for the loss has no gradient at 0
	// The errors are 1/2, -1/2 and -1/2, so the gradients are -7/6, -8/6 and -1/6.
	_, got, err := trained(t.Context(), p, m, "", fedavg.LocalConfig{Epochs: 1})
	if err != nil || !near(got, []float32{7. / 12, 8. / 12, 1. / 12}) {
		t.Fatalf("%v, %v", got, err)
	}
	m.Params = got
	if !near(predicted(t, p, m, 1, 2), []float32{2}) {
		t.Errorf("it predicts %v, want 2", predicted(t, p, m, 1, 2))
	}
}

// predicted returns the trainer's outputs for some rows.
func predicted(t *testing.T, p *Program, m *model.Model, x ...float32) []float32 {
	t.Helper()
	s, err := p.Open(m, Caller{})
	if err != nil {
		t.Fatal(err)
	}
	out := make([]float32, len(x)/m.Network.Inputs()*m.Network.Outputs())
	if err := s.Predict(t.Context(), x, out); err != nil {
		t.Fatal(err)
	}
	return out
}

func near(a, b []float32) bool {
	return slices.EqualFunc(a, b, func(a, b float32) bool { return max(a-b, b-a) < 1e-4 })
}
