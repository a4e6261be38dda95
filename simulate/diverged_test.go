package simulate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/attack"
	"choir.example/simulate/internal/fixture"
)

// divergingAverage is federated averaging that diverges on purpose. Its server counts its steps and
// sends the count to the nodes.
type divergingAverage struct {
	fedavg.FedAvg
	node func(l *fedavg.Local) bool // reports whether a node diverges; may be nil
	// factor that multiplies the server's model after a step; may be nil
	server func(step int) float32
}

func (divergingAverage) Needs() fedavg.Needs { return fedavg.Needs{State: 1, Shared: 1} }

func (s divergingAverage) Local(l *fedavg.Local) error {
	if s.node != nil && s.node(l) {
		l.Config.Rate = 1e30
	}
	return s.FedAvg.Local(l)
}

func (s divergingAverage) Server(r *fedavg.Round) error {
	r.State[0][0]++
	r.Move(1, r.Delta())
	if s.server != nil {
		for i := range r.Next {
			r.Next[i] *= s.server(int(r.State[0][0]))
		}
	}
	return nil
}

// at makes a fraction of the nodes diverge after a number of steps. It picks the same nodes in both
// fidelities.
func at(steps int, share uint64) func(l *fedavg.Local) bool {
	return func(l *fedavg.Local) bool {
		return int(l.Shared[0][0]) == steps &&
			l.Config.Seed%100 < share
	}
}

// times multiplies the server's model by a factor in the given step.
func times(step int, by float32) func(int) float32 {
	return func(now int) float32 {
		if now == step {
			return by
		}
		return 1
	}
}

// diverging lists experiments that diverge, with the number of rounds that they complete and the
// expected error. An empty error means that the run ends before it would diverge.
var diverging = map[string]struct {
	change func(x *Experiment)
	rounds int
	words  string
}{
	"all nodes, at once": {func(x *Experiment) { x.Local.LearningRate = 1e20 }, 0,
		"round 1: node-02: train: "},
	"some nodes": {func(x *Experiment) { x.Own.Strategy = divergingAverage{node: at(2, 30)} }, 2,
		"round 3: node-0"},
	"some nodes of rounds that not all are in": {func(x *Experiment) {
		x.Own.Strategy, x.Fleet.Dropout, x.Evaluation.Every = divergingAverage{node: at(3, 50)}, .3, 2
	}, 3, "round 4: node-0"},
	"some nodes among liars": {func(x *Experiment) {
		x.Own.Strategy, x.Cohort = divergingAverage{node: at(1, 30)}, CohortSettings{}
		x.Robust, x.Fleet.Liars = fedavg.RobustSettings{Rule: "median", F: 2},
			attack.Settings{Attack: "inner-product", Nodes: 2, Scale: 5}
	}, 1, "round 2: node-0"},
	"the loss":                              {func(x *Experiment) { x.Own.Strategy = divergingAverage{server: times(3, 1e6)} }, 2, "round 3: the loss on the test set is "},
	"the loss, and nodes in the next round": {func(x *Experiment) { x.Own.Strategy = divergingAverage{server: times(3, 1e30)} }, 2, "round 3: the loss on the test set is "},
	"nodes, by a server that nobody measured": {func(x *Experiment) {
		x.Own.Strategy, x.Evaluation.Every = divergingAverage{server: times(3, 1e30)}, 2
	}, 3, "round 4: node-0"},
	"the server": {func(x *Experiment) {
		x.Own.Strategy, x.Evaluation.Every = divergingAverage{server: times(3, float32(math.Inf(1)))}, 2
	}, 2, "round 3: parameter 0 of layers.0.weight would be "},
	"the server, by its rate": {func(x *Experiment) {
		x.Strategy.ServerRate, x.Evaluation.Every = 1e42, 3
	}, 0, "round 1: parameter 0 of layers.0.weight would be "},
	"the server's own update": {func(x *Experiment) {
		x.Robust = fedavg.RobustSettings{Rule: "fltrust", Root: 7} // no node has exactly 7 examples
		x.Own.Strategy = divergingAverage{node: func(l *fedavg.Local) bool {
			return l.Examples == 7 &&
				l.Shared[0][0] == 2
		}}
	}, 2, "round 3: compute the server's trusted update: train: "},
	"nobody, since the target is reached before": {func(x *Experiment) {
		x.Target.Accuracy, x.Own.Strategy = .01, divergingAverage{node: at(1, 100)}
	}, 1, ""},
}

// Both fidelities diverge in the same round with the same error, and keep the results of earlier
// rounds.
func TestFidelitiesDiverge(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	for name, c := range diverging {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := small()
			c.change(&x)
			want := ends(t, x, RunConfig{Seed: 5}, c.words)
			if want.Rounds != c.rounds {
				t.Errorf("%d rounds, want %d", want.Rounds, c.rounds)
			}
			alike(t, ends(t, x, RunConfig{Seed: 5, Fidelity: System}, c.words), want)
		})
	}
}

// ends runs an experiment that must diverge with an error that contains words. If words is empty,
// the experiment must not diverge. ends also checks that the result is consistent.
func ends(t *testing.T, x Experiment, cfg RunConfig, words string) *Result {
	t.Helper()
	var points []Point
	cfg.Log, cfg.Progress = fixture.Log(t), func(p Point) { points = append(points, p) }
	r, err := Run(fixture.Context(t), x, cfg)
	if r == nil || (err != nil) != (words != "") || !strings.HasPrefix(r.Diverged, words) ||
		words == "" && r.Diverged != "" {
		t.Fatalf("%+v: %v, want %q", r, err, words)
	}
	if words != "" && (!errors.Is(err, model.ErrDiverged) ||
		!strings.HasSuffix(err.Error(), ": "+r.Diverged)) {
		t.Errorf("%v, want that it diverged: %s", err, r.Diverged)
	}
	if summary := r.Err(); errors.Is(summary, model.ErrDiverged) != (err != nil) ||
		errors.Is(summary, fedavg.ErrServerDiverged) != errors.Is(err, fedavg.ErrServerDiverged) {
		t.Errorf("the result says %v, and the run %v", summary, err)
	}
	if n := len(points); cfg.Start == nil &&
		(n != r.Rounds || n > 0 && points[n-1].Digest != r.ModelDigest) {
		t.Errorf("%d rounds to %s, and %d points, %+v", r.Rounds, r.ModelDigest, len(points), points)
	}
	if n := len(r.Series); n > 0 && r.Series[n-1].Round == r.Rounds && r.Series[n-1].Spent != r.Spent {
		t.Errorf("%+v were spent in all, and %+v until the last round", r.Spent, r.Series[n-1].Spent)
	}
	return r
}

// alike fails the test unless the results of two fidelities agree. The only allowed difference is
// that encrypted updates are larger.
func alike(t *testing.T, got, want *Result) {
	t.Helper()
	plain := func(r *Result) Result {
		p := *r
		p.Fidelity, p.Seconds, p.SecondsPerRound, p.BytesUp, p.Series = "", 0, 0, 0,
			append([]Measurement{}, p.Series...)
		for i := range p.Series {
			p.Series[i].BytesUp = 0
		}
		return p
	}
	if !reflect.DeepEqual(plain(got), plain(want)) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// A run with three coordinators diverges in the same way as a run with one.
func TestThreeCoordinatorsDiverge(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	x := small()
	x.Rounds, x.Cohort, x.Partition.Nodes, x.Own.Strategy = 3, CohortSettings{}, 4,
		divergingAverage{node: at(1, 100)}
	want := ends(t, x, RunConfig{Seed: 5}, "round 2: node-01: ")
	alike(t, ends(t, x, RunConfig{Seed: 5, Fidelity: System, Coordinators: 3}, "round 2: node-01: "),
		want)
}

// If a diverged run is killed before it can save its result, it ends in the same way when it is
// resumed from the coordinators' and nodes' files, with or without a snapshot.
func TestDivergedSystemResumes(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for _, name := range []string{"some nodes", "some nodes among liars", "the server"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := small()
			diverging[name].change(&x)
			words := diverging[name].words
			cfg := RunConfig{Seed: 5, Fidelity: System, Dir: filepath.Join(t.TempDir(), "run")}
			var last *Snapshot
			cfg.Keep = func(s *Snapshot) error { last = s; return nil }
			want := ends(t, x, cfg, words)
			cfg.Keep = nil
			alike(t, ends(t, x, cfg, words), want)
			cfg.Start = last
			alike(t, ends(t, x, cfg, words), want)
		})
	}
}

// An error other than divergence also ends the run in both fidelities.
func TestErrorsEndBothFidelities(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	x := small()
	x.Own.Strategy = broken{}
	for _, f := range []Fidelity{Math, System} {
		r, err := Run(fixture.Context(t), x, RunConfig{Seed: 5, Fidelity: f, Log: fixture.Log(t)})
		if err == nil || !strings.HasSuffix(err.Error(), ": it is broken") ||
			!strings.Contains(err.Error(), "experiment small: round 1: node-0") || r == nil ||
			r.Diverged != "" {
			t.Errorf("%s: %+v: %v", f, r, err)
		}
	}
}

// broken is a strategy that fails on nodes.
type broken struct{ fedavg.FedAvg }

func (broken) Local(*fedavg.Local) error { return errors.New("it is broken") }

// The error of a diverged run does not depend on how many nodes train at the same time.
func TestDivergenceIgnoresWorkerCount(t *testing.T) {
	stumble := small()
	stumble.Own.Strategy = divergingAverage{node: at(2, 50)}
	buffered := asyncExperiment("fedbuff", FleetSettings{Dropout: .1})
	buffered.Own.Strategy = divergingBuffer{fedavg.FedBuff{Rate: 1, K: 3}}
	for name, x := range map[string]Experiment{"rounds": stumble, "asynchronous": buffered} {
		var want *Result
		for _, workers := range []int{1, 2, 7} {
			r := ends(t, x, RunConfig{Seed: 5, Workers: workers}, "round ")
			if want == nil {
				want = r
			}
			alike(t, r, want)
		}
		if want.Rounds < 1 {
			t.Errorf("%s: it diverged at once", name)
		}
	}
}

// divergingBuffer is FedBuff with a few nodes that diverge at random.
type divergingBuffer struct{ fedavg.FedBuff }

func (s divergingBuffer) Local(l *fedavg.Local) error {
	if l.Config.Seed%100 < 5 {
		l.Config.Rate = 1e30
	}
	return s.FedBuff.Local(l)
}

// Nodes are trained ahead of the simulated clock. A node that diverges has no effect if its update
// would arrive after the end of the run.
func TestDivergedNodeThatNeverArrives(t *testing.T) {
	x := asyncExperiment("fedbuff", FleetSettings{})
	x.Own.Strategy = divergingBuffer{fedavg.FedBuff{Rate: 1, K: 3}}
	r := ends(t, x, RunConfig{Seed: 5, Workers: 1}, "round ")
	x.Rounds = r.Rounds
	ends(t, x, RunConfig{Seed: 5, Workers: 7}, "")
}

// A diverged run has no final accuracy.
func TestDivergedRunHasNoEnd(t *testing.T) {
	for rounds, x := range map[int]Experiment{0: small(), 2: small()} {
		x.Own.Strategy = divergingAverage{server: times(rounds+1, 1e10)}
		r := ends(t, x, RunConfig{}, "round ")
		if text, err := json.Marshal(r); err != nil || r.Rounds != rounds || len(r.Series) != rounds ||
			!strings.Contains(string(text), `"final":{"accuracy":null,"loss":null}`) {
			t.Errorf("%s, %v", text, err)
		}
	}
}

// The testbed reports the failed node that comes first in name order, once all nodes before it have
// succeeded.
func TestFirstFailureByNameIsReported(t *testing.T) {
	x := small()
	trial, err := newTrial(x, RunConfig{Seed: 5, Fidelity: System})
	if err != nil {
		t.Fatal(err)
	}
	l := openTestbed(t, trial, "")
	var summary []string
	l.onFailure = func(_ int, err error) { summary = append(summary, err.Error()) }
	l.mu.Lock()
	want := l.round(1).expected
	l.mu.Unlock()
	computed := func(i int, err error) (stays bool) {
		lie := l.Computed(want[i], 1, inventedUpdate(trial, i), err)
		return lie != nil
	}
	if !computed(3, errors.New("late")) || !computed(1, errors.New("early")) || computed(4, nil) ||
		summary != nil {
		t.Errorf("told %q before it is known that the first is fine", summary)
	}
	l.sending(want[0], 1, nil) // computed before an interruption
	if len(summary) != 1 || summary[0] != want[1]+": early" {
		t.Errorf("told %q, want of %s alone", summary, want[1])
	}
	if computed(2, context.Canceled) {
		t.Error("a node that was stopped stays")
	}
}

// Results from older versions, which did not record whether a node or the server diverged, can
// still be read.
func TestResultThatDiverged(t *testing.T) {
	for text, want := range map[string]struct{ diverged, server bool }{
		`{}`:                               {false, false},
		`{"diverged":"round 2: no model"}`: {true, false},
		`{"diverged":"round 2: no model","server_diverged":true}`: {true, true},
	} {
		var r Result
		if err := json.Unmarshal([]byte(text), &r); err != nil {
			t.Fatal(err)
		}
		err := r.Err()
		if errors.Is(err, model.ErrDiverged) != want.diverged ||
			errors.Is(err, fedavg.ErrServerDiverged) != want.server || err != nil &&
			err.Error() != "round 2: no model" {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// A saved divergence is detected when the run is resumed.
func TestDivergedStepIsSaved(t *testing.T) {
	s := &runDir{testbed: t.TempDir()}
	s.saveFailedStep(2, errors.New("another reason"))
	if got := s.loadFailedStep(); got != nil {
		t.Errorf("%+v, want nothing", got)
	}
	s.saveFailedStep(3, fmt.Errorf("parameter 0 would be NaN: %w", fedavg.ErrServerDiverged))
	got := s.loadFailedStep()
	if got == nil || got.Round != 3 || !errors.Is(&got.Why, fedavg.ErrServerDiverged) ||
		!strings.HasPrefix(got.Why.Error(), "parameter 0 would be NaN: the server step") {
		t.Errorf("%+v", got)
	}
}
