//go:build unix

package trainer

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %q", err, want)
	}
}

// tied is a script with tied weights. It also saves a file that does not record the tie, and a file
// that stores the tied tensor only once.
const tied = `
import choir, sys, torch
from torch.nn import *
torch.manual_seed(0)
net = Sequential(BatchNorm1d(2), Linear(2, 2), Linear(2, 2))
net[2].weight = net[1].weight
if "--save" in sys.argv:
    all = net.state_dict()
    open(sys.argv[2] + ".silent", "wb").write(choir._encode(all))
    del all["2.weight"]
    open(sys.argv[2] + ".once", "wb").write(choir._encode(all, ties={"2.weight": "1.weight"}))
    hooked = Sequential(Linear(2, 1))
    assert "layers" in choir._Torch(hooked).describe(None)
    hooked[0].register_forward_pre_hook(lambda m, x: 2 * x[0])
    assert "layers" not in choir._Torch(hooked).describe(None)
@choir.trainer
def train(model, rows, task):
    for x, y in rows:
        model.train()(x).sum().backward()
        torch.optim.SGD(model.parameters(), lr=1).step()
choir.serve(net)
`

func TestTiedTensorsAndFrozenStatisticsStay(t *testing.T) {
	tier.CostlyPython.Require(t)
	t.Parallel()
	command, start := python.Trainer(t, t.TempDir(), "torch", tied)
	p, _ := opened(t, Config{Command: command}, model.Architecture{Model: start})
	for _, form := range []string{"", ".once", ".silent"} {
		_, m := opened(t, Config{}, model.Architecture{Model: start + form,
			Personal: []string{"2.*"}, Frozen: []string{"0.*"}})
		_, sent, err := trained(t.Context(), p, m, "", fedavg.LocalConfig{Epochs: 1})
		if form == ".silent" {
			wantError(t, err, "1.weight is tied to the personal tensor 2.weight")
		} else if err != nil || len(sent) != 2 {
			t.Errorf("file %q: sent %v, %v; want only 1.bias", form, sent, err)
		}
	}
}

func TestCopiesAndOtherTensorsAreRefused(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	with := func(tensors string) ([]string, string) {
		return python.Trainer(t, t.TempDir(), "json", strings.Replace(faulty, `"w": [1, 2]`, tensors, 1))
	}
	const both = `"v": [1, 2], "w": [1, 2]`
	_, start := with(both)
	for tensors, want := range map[string]string{
		both:                       "w is a copy of the personal tensor v",
		`"v": [1, 2], "x": [1, 2]`: "only the job has tensor w",
		`"v": [1, 2], "w": [1]`:    "tensor w has shape [1]",
	} {
		command, _ := with(tensors)
		p, m := opened(t, Config{Command: command},
			model.Architecture{Model: start, Personal: []string{"v"}})
		_, sent, err := trained(t.Context(), p, m, `model["v"][0] = model["w"][0] = 5`,
			fedavg.LocalConfig{Epochs: 1})
		wantError(t, err, want)
		if sent != nil {
			t.Errorf("sent %v", sent)
		}
	}
}

func TestStartOutlastsARequest(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	dir := t.TempDir()
	command, start := python.Trainer(t, dir, "json", faulty)
	gate := []string{"/bin/sh", "-c", `until [ -e go ]; do sleep .02; done; exec "$@"`, "sh"}
	p, m := opened(t, Config{Command: slices.Concat(gate, command), Dir: dir},
		model.Architecture{Model: start})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for range 64 { // a cancelled request is picked up only at random
		_ = p.do(ended, Caller{}, nil, nil)
	}
	first := p.process
	stopping, _ := opened(t, p.cfg, model.Architecture{Model: start})
	go stopping.StopStarting()
	if err := stopping.do(t.Context(), Caller{}, nil, nil); !errors.Is(err, ErrNotStarted) {
		t.Error(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, _, err := trained(t.Context(), p, m, "", fedavg.LocalConfig{Epochs: 1})
	if err != nil || p.process != first {
		t.Errorf("%v, or another process answered", err)
	}
}

// Current PyTorch fails like this if the onnx package is missing.
func TestSavingNeedsNoONNX(t *testing.T) {
	tier.CostlyPython.Require(t)
	t.Parallel()
	_, start := python.Trainer(t, t.TempDir(), "torch", `
import choir, torch
def export(*args, **keys):
    try:
        import onnx_that_is_missing
    except ImportError as error:
        raise RuntimeError("Module onnx is not installed!") from error
torch.onnx.export = export
choir.serve(torch.nn.Sequential(torch.nn.Linear(2, 2)), example=torch.zeros(1, 2))`)
	if _, m := opened(t, Config{}, model.Architecture{Model: start}); len(m.Params) != 6 {
		t.Errorf("saved %d parameters, want 6", len(m.Params))
	}
}
