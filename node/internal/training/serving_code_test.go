//go:build unix

package training

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	outside "choir.example/internal/job/trainer"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node/internal/nodetest"
)

func TestAReleaseWithoutADigestKeepsItsFirstCode(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	const script = `
import choir
choir.predictor(lambda model, x: [7 for _ in x])
choir.serve({"w": [1]})`
	installed := t.TempDir()
	command, start := python.Trainer(t, installed, "json", script)
	dir := t.TempDir()
	// serves starts a node with a release that has the given weight.
	serves := func(when string, weight, want float32) {
		t.Helper()
		m := nodetest.Model(t, "toy", 1)
		e, err := model.Architecture{Model: start}.ReadExternal(model.Head{}, m.Schema.Input(), 1,
			m.Schema)
		if err != nil {
			t.Fatal(err)
		}
		m.Network = e.Network
		m.Params = []float32{weight}
		m.External = e.External
		m.External.Code = nil
		programs, err := OpenPrograms(outside.Config{Command: command}, dir)
		if err != nil {
			t.Fatal(err)
		}
		defer programs.Close()
		w := &Trainer{Programs: programs, StrategyState: &StrategyState{dir: dir}}
		m, err = w.Runnable(m, ProbeNew(t.Context()), slog.Default())
		if err != nil {
			t.Fatal(err)
		}
		out := make([]float32, 1)
		err = m.External.Predict(make([]float32, m.Network.Inputs()), out)
		if err != nil || out[0] != want {
			t.Errorf("%s: %v, %v; want %v", when, out[0], err, want)
		}
	}
	serves("at first", 1, 7)
	python.Trainer(t, installed, "json", strings.Replace(script, "7", "8", 1))
	serves("the next release", 2, 8)
	serves("after a rollback", 1, 7)
	if err := os.RemoveAll(filepath.Join(dir, "trainer-code")); err != nil {
		t.Fatal(err)
	}
	serves("without the copy", 1, 8)
}

func TestAServedReleaseGetsNoTrainerState(t *testing.T) {
	tier.Programs.Require(t)
	command, _ := python.Trainer(t, t.TempDir(), "json", `
import choir
choir.serve({"w": [1]})`)
	u := newUpgraded(t, true)
	programs, err := OpenPrograms(outside.Config{Command: command}, t.TempDir())
	u.ok(err)
	defer programs.Close()
	s, err := u.session(programs.of("toy").predictions.of(nil), u.model, 0,
		u.currentKey(u.model.Schema))
	u.ok(err)
	defer s.Close()
	if string(s.Personal) != "BBBB" {
		t.Errorf("the session has %q, want only the tensors", s.Personal)
	}
}
