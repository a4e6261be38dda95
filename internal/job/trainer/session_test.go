//go:build unix

package trainer

import (
	"bufio"
	"context"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// opened returns a program and its script's initial model, for rows of two features.
func opened(t *testing.T, cfg Config, a model.Architecture) (*Program, *model.Model) {
	t.Helper()
	m, err := a.ReadExternal(model.Head{}, []int{2}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Files = t.TempDir()
	p := New(cfg)
	t.Cleanup(func() {
		err := p.Close()
		if left, _ := os.ReadDir(cfg.Files); err != nil || len(left) > 0 {
			t.Errorf("%v, files %v are left", err, left)
		}
	})
	return p, m
}

// trained trains on three rows, and returns the session and the parameters.
func trained(
	ctx context.Context, p *Program, m *model.Model, job string, l fedavg.LocalConfig,
) (s *Session, params []float32, err error) {
	if s, err = p.Open(m, Caller{"n1", job, 7}); err != nil {
		return nil, nil, err
	}
	s.X, s.Y = []float32{1, 2, 3, 4, 5, 6}, []float32{0, 1, 1}
	_, _, err = s.Train(ctx, l, func(_ int, part []float32) { params = append(params, part...) })
	return s, params, err
}

// faulty is a trainer script that executes its job's name as Python code.
const faulty = `
import choir, os, socket, sys, time
listen = socket.socket.listen
socket.socket.listen = lambda s: (listen(s), print("listening", flush=True))
@choir.trainer
def train(model, rows, task):
    print("about to \x1b fail")
    exec(task.job)
choir.serve({"w": [1, 2]})
`

// listening starts a trainer on a socket.
func listening(t *testing.T, command []string) Config {
	cfg := Config{Socket: filepath.Join(t.TempDir(), "s")}
	cmd := exec.CommandContext(t.Context(), command[0], command[1], "--socket", cfg.Socket)
	out, err := cmd.StdoutPipe()
	if err != nil || cmd.Start() != nil || !bufio.NewScanner(out).Scan() {
		t.Fatalf("the trainer does not listen: %v", err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return cfg
}

// Each failure is reported with the node, the round and the trainer's last lines of output. The
// next round works, however much the trainer prints.
func TestTrainerFaults(t *testing.T) {
	tier.Programs.Require(t)
	command, start := python.Trainer(t, t.TempDir(), "json", faulty)
	const sound = `print("x" * 3000000); model["w"][0] = sum(r[0] * v for x, y in rows for r, v in zip(x, y))`
	for name, cfg := range map[string]Config{"command": {Command: command},
		"socket": listening(t, command)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, m := opened(t, cfg, model.Architecture{Model: start})
			for fault, want := range map[string]string{
				"os.kill(os.getpid(), 9)":       "the process exited",
				"1/0":                           "ZeroDivisionError",
				"time.sleep(1000)":              "did not respond before the deadline",
				"model['w'] = [1, 2, 3]":        "tensor w has 3 values; expected 2",
				"model['w'][1] = float('nan')":  "value 1 of tensor w is NaN",
				"os.truncate(task.model, 20)":   "replaced the model file",
				"task.rows = 9; list(rows)":     "which is out of range",
				"task.corrected = False":        "did not apply the strategy's gradient correction",
				"rows._wire.send({'steps':''})": "expected a line of JSON",
			} {
				local := fedavg.LocalConfig{Epochs: 1, Batch: 2}
				if _, got, err := trained(t.Context(), p, m, sound, local); !slices.Equal(got,
					[]float32{8, 2}) {
					t.Fatalf("before %s: %v, %v", fault, got, err)
				}
				local.Mu = 1
				patience := tier.Timeout
				if strings.Contains(want, "deadline") {
					patience = 2 * time.Second
				}
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				_, _, err := trained(ctx, p, m, "task.corrected = True; "+fault, local)
				cancel()
				last := "about to   fail"
				if err != nil && strings.Contains(err.Error(), `File "`) {
					// A traceback, even one cut short by a kill, has displaced that line.
					last = "last lines of output"
				}
				if strings.Contains(want, "deadline") && !tier.Limits.Enabled() {
					last = "" // on a busy machine the deadline may pass before the trainer prints
				}
				for _, want := range []string{"node n1 in round 7", want, last} {
					if err == nil || !strings.Contains(err.Error(), want) {
						t.Errorf("%s: %v, want %q", fault, err, want)
					}
				}
			}
		})
	}
}

const adapted = `
import torch, choir
class Net(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.base = torch.nn.Parameter(torch.full([100000], 2.))
        self.adapter = torch.nn.Parameter(torch.ones(1, dtype=torch.bfloat16))
        self.half16 = torch.nn.Parameter(torch.ones([], dtype=torch.float16))
        self.head = torch.nn.ParameterList([torch.nn.Parameter(torch.zeros(1))])
        self.register_buffer("seen", torch.tensor(0))
    def forward(self, x):
        return 0 * x[:, 0] + self.base[0] + self.adapter.float() + self.half16.float() + self.head[0]
net = Net()
@choir.trainer
def train(model, rows, task):
    step = torch.optim.SGD(model.parameters(), lr=task.learning_rate)
    for x, y in rows:
        step.zero_grad(); model(x).mean().backward(); step.step()
    exec(task.job)
choir.serve()
`

// Only the adapters of a PyTorch module are sent, whatever their types. Its gradients are corrected
// without any change to its training loop, and its head is restored in the next round.
func TestTrainerOfPyTorch(t *testing.T) {
	tier.Python.Require(t)
	t.Parallel()
	command, start := python.Trainer(t, t.TempDir(), "torch", adapted)
	p, m := opened(t, Config{Command: command},
		model.Architecture{Model: start, Frozen: []string{"base"}, Personal: []string{"head.*"}})
	if file, err := m.Encode(); err != nil || len(file) > 2000 || len(m.Params) != 2 {
		t.Fatalf("%d parameters in %d bytes, %v", len(m.Params), len(file), err)
	}
	// Each gradient is 1. With μ = 1, two steps of 1/4 become -1/4 and -3/16, and twice that with a
	// shift of 1.
	m.Params[0] += 1e-4 // below the precision of bf16
	s, got, err := trained(t.Context(), p, m, "",
		fedavg.LocalConfig{Epochs: 1, Batch: 2, Rate: .25, Mu: 1, Shift: []float32{0, 1}})
	if err != nil || math.Abs(float64(got[0])-(9./16+1e-4)) > 1e-6 || got[1] != 1./8 {
		t.Fatalf("%v, %v", got, err)
	}
	for want, personal := range map[float32][]byte{4: nil, 3.5: s.Personal} {
		next, err := p.Open(m, Caller{})
		if err != nil {
			t.Fatal(err)
		}
		next.Personal = personal
		out := make([]float32, 1)
		if err := next.Predict(t.Context(), []float32{0, 0}, out); err != nil || out[0] != want {
			t.Errorf("%v, %v, want %v", out, err, want)
		}
	}
	for range 2 {
		_, _, err = trained(t.Context(), p, m, "model.base.data += 1", fedavg.LocalConfig{Epochs: 1})
	}
	if err == nil || !strings.Contains(err.Error(), "frozen tensor base differs from the job") {
		t.Errorf("with another base: %v", err)
	}
}
