package simulate

import (
	"bytes"
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/federation"
	"choir.example/simulate/partition"
)

// counter is a trainer script that counts a node's training runs in the tensor "count", and adds a
// hundredth of that count to w. It reports w as its loss.
const counter = `
import choir
@choir.trainer
def train(model, rows, task):
    model["count"][0] += 1
    model["w"][0] += model["count"][0] / 100
    task.metrics["count"] = model["count"][0] + task.node_settings["partition-id"]
    return 1
@choir.evaluator
def evaluate(model, task):
    task.metrics["round"] = task.round
    return 1, None, model["w"][0]
choir.serve({"w": [0], "count": [0]})
`

// counting returns an experiment that runs counter for 4 rounds on 3 nodes. If "count" is a
// personal tensor, w ends at 0.1.
func counting(t *testing.T, personal ...string) Experiment {
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 3}, Rounds: 4}, "json",
		counter)
	x.Architecture.Personal = personal
	return x
}

// snapshotsOf runs an experiment, and returns each snapshot after a round trip through its file.
func snapshotsOf(t *testing.T, x Experiment, cfg RunConfig) (*Result, []*Snapshot) {
	t.Helper()
	var all []*Snapshot
	cfg.Keep = func(s *Snapshot) error {
		var b bytes.Buffer
		if _, err := s.WriteTo(&b); err != nil {
			return err
		}
		s, err := ReadSnapshot(&b)
		all = append(all, s)
		return err
	}
	return resultOf(t, x, cfg), all
}

// checkResumes resumes from each snapshot, and returns the result of the uninterrupted run.
func checkResumes(t *testing.T, x Experiment) *Result {
	t.Helper()
	whole, snapshots := snapshotsOf(t, x, RunConfig{Workers: 2})
	if len(snapshots) != x.Rounds-1 {
		t.Fatalf("%d snapshots of %d rounds", len(snapshots), x.Rounds)
	}
	for _, s := range snapshots {
		got := resultOf(t, x, RunConfig{Workers: 1, Start: s})
		if !slices.Equal(got.Series, whole.Series) {
			t.Errorf("from round %d: %+v, want %+v", s.Round, got.Series, whole.Series)
		}
	}
	return whole
}

func checkCounted(t *testing.T, r *Result) {
	t.Helper()
	if w := r.Final.Loss; w < .099 || w > .101 {
		t.Errorf("w is %v, want (1 + 2 + 3 + 4) / 100", w)
	}
}

func TestResumeKeepsPersonalTensors(t *testing.T) {
	tier.Programs.Require(t)
	x := counting(t, "count")
	checkCounted(t, checkResumes(t, x))
	// With an asynchronous strategy, some nodes have already trained past the time of the snapshot.
	x.Strategy.Name, x.Fleet.Speed = "fedasync", SpeedSettings{Examples: 1, Spread: 1}
	checkResumes(t, x)
}

// The client clears its state after its third training run, so it counts 1, 2, 3, 1.
func TestResumeKeepsFlowerState(t *testing.T) {
	tier.Flower.Require(t)
	x := Experiment{Partition: partition.Settings{Nodes: 2}, Rounds: 4,
		Architecture: model.Architecture{Name: model.ExternalName}}
	x.Trainer.Command, x.Architecture.Model = python.Packaged(t, t.TempDir(), "flwr", `
import choir, numpy
from flwr.client import NumPyClient
from flwr.common import MetricRecord
class Client(NumPyClient):
    def __init__(self, state):
        self.state = state
    def fit(self, arrays, config):
        count = self.state.pop("own")["count"] + 1 if "own" in self.state else 1
        if count < 3:
            self.state["own"] = MetricRecord({"count": count})
        return [arrays[0] + count / 100], 1, {}
    def evaluate(self, arrays, config):
        return float(arrays[0][0]), 1, {}
choir.serve(lambda context: Client(context.state), start=[numpy.zeros(1, "float32")])`)
	whole := checkResumes(t, x)
	if w := whole.Final.Loss; w < .069 || w > .071 {
		t.Errorf("w is %v, want (1 + 2 + 3 + 1) / 100", w)
	}
	got := resultOf(t, x, RunConfig{Workers: 1, Fidelity: System})
	if got.ModelDigest != whole.ModelDigest {
		t.Errorf("fidelity system ends at %v, want %v", got.Final.Loss, whole.Final.Loss)
	}
}

// Snapshots from older versions contain no trainer state. They can be resumed only if the trainer
// is stateless.
func TestSnapshotWithoutStates(t *testing.T) {
	tier.Costly.Require(t)
	old := func(x Experiment) (*Result, RunConfig) {
		whole, snapshots := snapshotsOf(t, x, RunConfig{Workers: 1})
		snapshots[0].nodeStates = nil
		return whole, RunConfig{Workers: 1, Start: snapshots[0]}
	}
	x := counting(t)
	whole, cfg := old(x)
	got, later := snapshotsOf(t, x, cfg)
	if got.ModelDigest != whole.ModelDigest || later[0].nodeStates != nil {
		t.Errorf("model %s, want %s; the next snapshot has states %v, want them unknown",
			got.ModelDigest, whole.ModelDigest, later[0].nodeStates)
	}
	x = counting(t, "count")
	_, cfg = old(x)
	if _, err := Run(testseed.Context(t), x, cfg); !errors.Is(err, errStatesLost) {
		t.Errorf("with personal tensors: %v", err)
	}
}

// stopsAfterTraining interrupts a run between a node's training and its upload.
type stopsAfterTraining struct {
	fedavg.FedAvg
	left *atomic.Int32 // training runs left before the interruption
	stop func()
}

func (s stopsAfterTraining) Local(l *fedavg.Local) error {
	err := s.FedAvg.Local(l)
	if s.left.Add(-1) == 0 {
		s.stop()
	}
	return err
}

// If a node has saved its state but its update is lost, it trains again from its previous state.
func TestSystemResumeKeepsPersonalTensors(t *testing.T) {
	tier.Costly.Require(t)
	x := counting(t, "count")
	want := resultOf(t, x, RunConfig{Workers: 1}).ModelDigest
	cfg := RunConfig{Workers: 1, Fidelity: System}
	interrupt := func() {
		ctx, stop := context.WithCancel(testseed.Context(t))
		defer stop()
		left := new(atomic.Int32)
		left.Store(5)
		x.Own.Strategy = stopsAfterTraining{fedavg.FedAvg{Rate: 1}, left, stop}
		if _, err := Run(ctx, x, cfg); !errors.Is(err, context.Canceled) {
			t.Fatalf("the run was not interrupted: %v", err)
		}
	}
	resumes := func() {
		got := resultOf(t, x, cfg)
		checkCounted(t, got)
		for i, d := range got.Details {
			if d.Metrics["train.count"] != float64(i+2) {
				t.Errorf("a node's training metrics were lost: %+v", d)
			}
		}
		if got.ModelDigest != want {
			t.Errorf("model %s, want %s", got.ModelDigest, want)
		}
	}
	cfg.Dir = t.TempDir()
	interrupt()
	resumes()

	cfg.Dir = t.TempDir() // simulate a directory left by an older version
	interrupt()
	if err := os.Remove(filepath.Join(cfg.Dir, testbedDir, statesMarker)); err != nil {
		t.Fatal(err)
	}
	_, err := Run(testseed.Context(t), x, cfg)
	if !errors.Is(err, errStatesLost) || !errors.Is(err, federation.ErrFederation) {
		t.Errorf("a directory of an earlier version: %v", err)
	}
	if err := os.RemoveAll(cfg.Dir); err != nil { // as the CLI's hint for ErrFederation advises
		t.Fatal(err)
	}
	resumes()
}

func TestEvaluatorGetsTheRound(t *testing.T) {
	tier.Programs.Require(t)
	x := counting(t)
	for _, f := range []Fidelity{Math, System} {
		if got := resultOf(t, x, RunConfig{Workers: 1, Fidelity: f}).Metrics["round"]; got != 4 {
			t.Errorf("%s: the last evaluation is of round %v, want 4", f, got)
		}
	}
}

// Node n has n+1 examples, so the mean of the nodes' indices, weighted by examples, is 4/3.
func TestEvaluatorLossHasAnyScale(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, counting(t), "json",
		strings.Replace(counter, `return 1, None, model["w"][0]`,
			`n = task.node_settings["partition-id"]
    return n + 1, None, task.settings["scale"] * n * task.round`, 1))
	for _, c := range []struct {
		scale    float64
		fidelity Fidelity
		best     int
	}{{3e9, Math, 1}, {3e-12, Math, 1}, {-300, Math, 4}, {-300, System, 4}} {
		x.Settings = map[string]any{"scale": c.scale}
		r := resultOf(t, x, RunConfig{Workers: 1, Fidelity: c.fidelity})
		last := r.PerNode.Rows[2].Metrics["loss"]
		if math.Abs(r.Final.Loss/c.scale-4*4./3) > 1e-9 || last != c.scale*2*4 ||
			r.Best().Round != c.best {
			t.Errorf("%+v: loss %v, last node %v, best %+v", c, r.Final.Loss, last, r.Best())
		}
	}
	x.Strategy = fedavg.StrategySettings{Name: "q-fedavg", Q: 1}
	_, err := Run(t.Context(), x, RunConfig{Workers: 1})
	if err == nil || !strings.Contains(err.Error(), "non-negative loss") {
		t.Errorf("q-fedavg with a negative loss: %v", err)
	}
}

func TestNoCorrectPredictionIsAnAccuracy(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, counting(t), "json", strings.Replace(counter, "1, None,", "1, 0,", 1))
	r := resultOf(t, x, RunConfig{Workers: 1})
	if r.LossOnly || r.PerNode.Metric != "accuracy" {
		t.Errorf("only a loss: %v; by node: %+v", r.LossOnly, r.PerNode)
	}
}

// Snapshots of older versions do not say whether the run has an accuracy.
func TestRunThatResumesAfterItsLastRound(t *testing.T) {
	tier.Programs.Require(t)
	x := counting(t)
	var last *Snapshot
	want := resultOf(t, x, RunConfig{Workers: 1, Keep: func(*Snapshot) error { return nil },
		KeepLast: func(s *Snapshot) error {
			last = s.detached()
			return nil
		}})
	last.Result.LossOnly = false
	last.Result.Figures = nil
	got := resultOf(t, x, RunConfig{Workers: 1, Start: last})
	if !got.LossOnly || !reflect.DeepEqual(got.PerNode, want.PerNode) {
		t.Errorf("only a loss: %v; by node: %+v, want %+v", got.LossOnly, got.PerNode, want.PerNode)
	}
}
