package simulate

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"choir.example/internal/data/filedigest"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
)

// crashed runs an experiment that fails in round 3, and returns the snapshot that it leaves.
func crashed(t *testing.T, x Experiment, cfg RunConfig) *Snapshot {
	t.Helper()
	var before, after bytes.Buffer
	cfg.Keep = func(s *Snapshot) error {
		before.Reset()
		_, err := s.WriteTo(&before)
		return err
	}
	cfg.KeepLast = func(s *Snapshot) error {
		_, err := s.WriteTo(&after)
		return err
	}
	_, failure := Run(t.Context(), x, cfg)
	if !bytes.Equal(before.Bytes(), after.Bytes()) {
		t.Errorf("the failed round changed the snapshot: %v", failure)
	}
	s, err := ReadSnapshot(&after)
	if failure == nil || err != nil || s.Round != 2 {
		t.Fatalf("snapshot %+v, %v, after the failure %v", s, err, failure)
	}
	return s
}

// The trainer fails in the evaluation, when the round has already changed all other state.
func TestFailedRoundLeavesTheSnapshotIntact(t *testing.T) {
	tier.Programs.Require(t)
	own, _ := logisticPair(t)
	script := strings.Replace(python.Example(t, "plain.py"), "choir.serve(", `
import os
trainings, original = [], train
@choir.trainer
def counted(model, rows, task):
    trainings.append(1)
    return original(model, rows, task)
@choir.predictor
def failing(model, rows):
    if len(trainings) == 12:
        os._exit(3)
    return logits(model, rows)
choir.serve(`, 1)
	x := withTrainer(t, own, "json", script)
	x.Strategy.Name, x.Release = "scaffold", "best"
	crashed(t, x, RunConfig{Workers: 1})
	x.Strategy.Name, x.Compression.Codec = "fedadam", "adaptive"
	crashed(t, x, RunConfig{Workers: 1})
}

func TestPythonStrategyResumesAfterAFix(t *testing.T) {
	tier.Python.Require(t)
	x := withPythonStrategy(t, small(), `
import limit
def aggregate(model, updates, server):
    n = server.state["n"] = server.state.get("n", 0) + 1
    print("call", n)
    assert n < limit.N
    return {k: v * (1 - 0.01 * n) for k, v in fedavg(model, updates, server).items()}
choir.serve_strategy(aggregate)`)
	setLimit := func(n string) {
		dir := filepath.Dir(x.Strategy.Command[len(x.Strategy.Command)-1])
		if err := os.WriteFile(filepath.Join(dir, "limit.py"), []byte("N = "+n), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	setLimit("3")
	var log strings.Builder
	cfg := RunConfig{Start: crashed(t, x, RunConfig{Output: func(string) io.Writer { return &log }})}
	if !strings.HasPrefix(log.String(), "call 1\ncall 2\ncall 3\nTraceback") {
		t.Errorf("output %q", &log)
	}
	setLimit("1000")
	if _, err := Run(t.Context(), x, cfg); !errors.As(err, new(*filedigest.Changed)) {
		t.Fatalf("resuming with an edited module: %v", err)
	}
	cfg.AllowChangedCode, x.Rounds, x.Strategy.Dir = true, x.Rounds+2, t.TempDir()
	got, want := resultOf(t, x, cfg), resultOf(t, x, RunConfig{})
	if !reflect.DeepEqual(got.Series, want.Series) || !reflect.DeepEqual(got.Inputs, want.Inputs) ||
		!got.CodeChanged || want.CodeChanged ||
		!strings.Contains(strings.Join(got.Notes, " "), "after round 2: strategy.module.limit") {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

// A process may be killed after it saves the last snapshot, and before it writes the result.
func TestResumeWithNoRoundLeft(t *testing.T) {
	tier.Programs.Require(t)
	var file bytes.Buffer
	x := counting(t, "count")
	want, _ := snapshotsOf(t, x, RunConfig{KeepLast: func(s *Snapshot) error {
		_, err := s.WriteTo(&file)
		return err
	}})
	s, err := ReadSnapshot(&file)
	if err != nil || s.Round != x.Rounds {
		t.Fatalf("snapshot %+v: %v", s, err)
	}
	got := resultOf(t, x, RunConfig{Start: s})
	got.Seconds, got.SecondsPerRound = want.Seconds, want.SecondsPerRound
	if !reflect.DeepEqual(got, want) || got.Metrics["round"] != 4 {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}
