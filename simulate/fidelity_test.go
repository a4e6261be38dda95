package simulate

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/simulate/attack"
	"choir.example/simulate/internal/fixture"
)

// digests returns the model digests of a run, round by round.
func digests(t *testing.T, x Experiment, cfg RunConfig) (series []string, r *Result) {
	t.Helper()
	cfg.Log = fixture.Log(t)
	r, err := Run(fixture.Context(t), x, cfg)
	if err != nil {
		t.Fatalf("%s: %v", cfg.Fidelity, err)
	}
	for _, m := range r.Series {
		series = append(series, m.ModelDigest)
	}
	return series, r
}

// Real coordinators and nodes produce exactly the same models as math fidelity, in every round.
func TestFidelitiesAgree(t *testing.T) {
	t.Parallel()
	for _, c := range strategySettings {
		t.Run(c.Name, func(t *testing.T) {
			if c.Name != "fedavg" {
				tier.Long.Require(t)
			}
			t.Parallel()
			x := c.experiment()
			x.Rounds, x.Evaluation = 3, EvaluationSettings{}
			sameModels(t, x, RunConfig{Seed: 5})
		})
	}
}

// Both fidelities agree for every robust rule, including rules with state, with a trusted update
// and with buckets.
func TestFidelitiesAgreeOnRules(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	tested := []string{"mean"} // see TestFidelitiesAgree
	for _, rule := range append(rulesAgainstFour, fedavg.RobustSettings{Rule: "norm-bound", F: 1}) {
		if !slices.Contains(tested, rule.Rule) {
			tested = append(tested, rule.Rule)
		}
		t.Run(rule.Rule, func(t *testing.T) {
			t.Parallel()
			x := withAttack(rule, attack.Settings{})
			x.Rounds, x.Evaluation = 2, EvaluationSettings{}
			sameModels(t, x, RunConfig{Seed: 5})
		})
	}
	slices.Sort(tested)
	if rules := fedavg.Rules(); !slices.Equal(tested, rules) {
		t.Errorf("rules %v, want all of %v", tested, rules)
	}
}

// Both fidelities agree for every attack, each against a different rule, in rounds in which only
// some Byzantine nodes participate.
func TestFidelitiesAgreeOnAttacks(t *testing.T) {
	tier.Costly.Require(t)
	for i, name := range attack.Attacks() {
		rule := rulesAgainstFour[i%len(rulesAgainstFour)]
		rule.F = min(rule.F, 2)
		t.Run(name+"/"+rule.Rule, func(t *testing.T) {
			x := withAttack(rule, attack.Settings{Attack: name, Nodes: 4})
			x.Rounds, x.Cohort.Nodes, x.Fleet.Dropout, x.Evaluation = 3, 15, .2, EvaluationSettings{}
			sameModels(t, x, RunConfig{Seed: 5, Workers: 2}) // fewer workers than waiting Byzantine nodes
		})
	}
}

// sameModels runs an experiment in both fidelities and compares everything about the models.
func sameModels(t *testing.T, x Experiment, cfg RunConfig) {
	t.Helper()
	cfg.Fidelity = Math
	want, math := digests(t, x, cfg)
	cfg.Fidelity = System
	got, system := digests(t, x, cfg)
	for i := range want {
		if i >= len(got) || got[i] != want[i] {
			t.Fatalf("models %v, want %v", got, want)
		}
	}
	if len(got) != len(want) || !reflect.DeepEqual(system.Final, math.Final) ||
		system.Saturated != math.Saturated {
		t.Errorf("%d rounds to %+v, want %d to %+v", len(got), system.Final, len(want), math.Final)
	}
}

// Both fidelities agree on which nodes are available, drop out, are late or run fewer epochs.
func TestFidelitiesAgreeOnFleets(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for name, fleet := range map[string]FleetSettings{
		"dropout":      {Dropout: .3},
		"late":         {Stragglers: .5},
		"partial":      {Stragglers: .5, Partial: true},
		"oversampled":  {OverSelection: .6, Speed: SpeedSettings{Examples: 100, Spread: 1}},
		"availability": {Interval: 3600, Availability: AvailabilitySettings{Day: .5, Night: .9}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := small()
			x.Local.Epochs, x.Rounds, x.Fleet = 3, 4, fleet
			sameModels(t, x, RunConfig{Seed: 2})
		})
	}
	t.Run("numpy", func(t *testing.T) {
		t.Parallel()
		x := small()
		x.Local.Epochs, x.Rounds, x.Fleet, x.Cohort.Draw = 3, 4,
			FleetSettings{Stragglers: .5, Partial: true, Dropout: .2}, selectByNumPy
		sameModels(t, x, RunConfig{Seed: 2})
	})
}

// Three coordinators make the same models as one.
func TestThreeCoordinatorsMakeSameModels(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	x := small()
	x.Rounds, x.Fleet.Dropout = 3, .2
	sameModels(t, x, RunConfig{Seed: 4, Coordinators: 3})
}

// A run ends when it reaches its target, in both fidelities.
func TestTargetEndsASystem(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	x := small()
	x.Rounds, x.Target.Accuracy = 30, .6
	_, math := digests(t, x, RunConfig{Fidelity: Math})
	_, system := digests(t, x, RunConfig{Fidelity: System})
	if math.Rounds >= 30 || system.Rounds != math.Rounds || system.ModelDigest != math.ModelDigest {
		t.Errorf("%d rounds to %s, want %d to %s", system.Rounds, system.ModelDigest, math.Rounds,
			math.ModelDigest)
	}
}

// roundsClosed is a log handler that notices when coordinators close a round.
type roundsClosed struct {
	slog.Handler
	last uint64
	over chan struct{} // closed when the last round closes
}

func (h roundsClosed) Enabled(context.Context, slog.Level) bool { return true }

func (h roundsClosed) WithAttrs([]slog.Attr) slog.Handler { return h }

func (h roundsClosed) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if r.Message == "round closed" && a.Key == "round" && a.Value.Uint64() == h.last {
			close(h.over)
		}
		return true
	})
	return nil
}

// A run ends in the round in which it reached its target, even if the coordinators have finished
// all rounds by then.
func TestTargetIsReachedAfterCoordinatorsFinish(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	x := small()
	x.Rounds, x.Target.Accuracy = 3, .01
	ctx, h := fixture.Context(t), roundsClosed{slog.DiscardHandler, 3, make(chan struct{})}
	r, err := Run(ctx, x, RunConfig{Fidelity: System, Log: slog.New(h), Progress: func(Point) {
		select {
		case <-h.over:
		case <-ctx.Done():
		}
	}})
	if err != nil || r.Rounds != 1 {
		t.Errorf("%d rounds, want 1: %v", r.Rounds, err)
	}
}

// System fidelity rejects an experiment with skipped rounds before it starts anything.
func TestSystemRefusesRoundsThatWouldBeSkipped(t *testing.T) {
	x := small()
	x.Fleet = FleetSettings{Interval: 3600, Least: 5,
		Availability: AvailabilitySettings{Day: .2, Night: .2}}
	if r, err := Run(testseed.Context(t), x, RunConfig{}); err != nil || len(r.Skipped) == 0 {
		t.Fatalf("math skips %v: %v", r.Skipped, err)
	}
	dir := filepath.Join(t.TempDir(), "run")
	r, err := Run(testseed.Context(t), x, RunConfig{Fidelity: System, Dir: dir})
	if _, none := os.Stat(dir); r != nil || err == nil ||
		!strings.Contains(err.Error(), "would be skipped: ") || !errors.Is(none, fs.ErrNotExist) {
		t.Errorf("%+v, %v; in the directory: %v", r, err, none)
	}
}

// Strategies, their state and robust rules work unchanged on differentially private updates.
func TestFidelitiesAgreeInPrivate(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for strategy, rule := range map[string]string{"fedavg": "median", "scaffold": "", "fednova": ""} {
		x := Experiment{Name: strategy, Rounds: 3,
			Privacy: fedavg.Privacy{Protect: "example", Epsilon: 3}}
		x.Strategy.Name, x.Robust.Rule, x.Partition.Nodes = strategy, rule, 3
		x.Architecture.Name = "logistic"
		sameModels(t, x, RunConfig{Seed: 5})
	}
}
