//go:build unix

package simulate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/simulate/attack"
	"choir.example/simulate/federation"
	"choir.example/simulate/internal/fixture"
)

// moment specifies when a run in system fidelity is interrupted: either after Enrolled nodes have
// enrolled, or once Trained nodes have started training and an update of their round has been
// counted. Trained excludes the first two nodes, because one of them may be a Byzantine node that
// is waiting. By that time, the run has processed the previous round.
type moment struct{ Enrolled, Trained, Round int }

// cut interrupts a run.
type cut struct {
	moment
	strike func()

	mu      sync.Mutex // guards the fields below, and moment
	begun   int
	counted chan struct{} // closed when an update of Round has been counted

	// closed when the round before Round has been processed and its snapshot saved
	taken chan struct{}
	over  <-chan struct{} // closed when it is too late to interrupt the run
}

// interrupting is both a strategy and a log handler. It detects the moment at which to interrupt
// the run.
type interrupting struct {
	fedavg.Strategy
	slog.Handler
	*cut
}

func (c interrupting) Local(l *fedavg.Local) error {
	c.mu.Lock()
	c.begun++
	now := c.begun == c.Trained
	c.mu.Unlock()
	if now {
		for _, awaited := range []chan struct{}{c.counted, c.taken} {
			select {
			case <-awaited:
			case <-c.over:
				return context.Canceled
			}
		}
		c.strike()
		return context.Canceled
	}
	return c.Strategy.Local(l)
}

func (c interrupting) Enabled(context.Context, slog.Level) bool { return true }

func (c interrupting) WithAttrs([]slog.Attr) slog.Handler { return c }

func (c interrupting) Handle(_ context.Context, r slog.Record) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch r.Message {
	case "node is enrolled":
		if c.Enrolled--; c.Enrolled == 0 {
			c.strike()
		}
	case "update has a receipt":
		r.Attrs(func(a slog.Attr) bool {
			if a.Key == "round" && int(a.Value.Uint64()) == c.Round {
				c.Round = 0
				close(c.counted)
			}
			return a.Key != "round"
		})
	}
	return nil
}

// run runs an experiment until it is interrupted or ends. It resumes from the snapshot next to the
// run's directory, if there is one. Unless bare is true, it saves a snapshot there after each
// round.
func (c *cut) run(ctx context.Context, x Experiment, cfg RunConfig, bare bool) (*Result, error) {
	c.counted, c.taken, c.over = make(chan struct{}), make(chan struct{}), ctx.Done()
	before := c.Round - 1
	take := func(round int) {
		if round == before {
			close(c.taken)
		}
	}
	algorithm, err := x.settings().Algorithm(x.Own.Data.Train.Input, x.Own.Data.Train.Classes)
	if err != nil {
		return nil, err
	}
	with := interrupting{algorithm.Strategy, slog.DiscardHandler, c}
	x.Own.Strategy, cfg.Log = with, slog.New(with)
	path := cfg.Dir + ".snapshot"
	switch b, err := os.ReadFile(path); {
	case err == nil:
		if cfg.Start, err = ReadSnapshot(bytes.NewReader(b)); err != nil {
			return nil, err
		}
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	if !bare {
		cfg.Keep = func(s *Snapshot) error {
			var b bytes.Buffer
			if _, err := s.WriteTo(&b); err != nil {
				return err
			}
			defer take(s.Round)
			return errors.Join(os.WriteFile(path+".new", b.Bytes(), 0o600), os.Rename(path+".new", path))
		}
	} else {
		cfg.Progress = func(p Point) { take(p.Round) }
	}
	return Run(ctx, x, cfg)
}

// brokenRuns are the runs that TestSystemResumes interrupts.
var brokenRuns = map[string]struct {
	change       func(x *Experiment)
	coordinators int
	bare         bool // without snapshots
	founding     bool // also killed before all nodes are enrolled
}{
	"fedavg":              {change: func(x *Experiment) { x.Compression.Range = .05 }, founding: true},
	"memory of the nodes": {change: func(x *Experiment) { x.Strategy.Name = "scaffold" }, bare: true},
	"state of the server": {change: func(x *Experiment) { x.Strategy = fedavg.StrategySettings{Name: "fedadam", ServerRate: .03} }},
	"a rule, and a liar who waits": {change: func(x *Experiment) {
		x.Robust, x.Fleet.Liars = fedavg.RobustSettings{Rule: "median", F: 1},
			attack.Settings{Attack: "inner-product", Nodes: 1, Scale: 5}
	}},
	"the codec, and a liar who waits": {change: func(x *Experiment) {
		x.Compression.Codec = fedavg.CodecAdaptive
		x.Fleet.Liars = attack.Settings{Attack: "gaussian", Nodes: 1}
	}},
	"three coordinators": {change: func(*Experiment) {}, coordinators: 3},
}

// brokenRun returns the named entry of brokenRuns, with all nodes participating in each round.
func brokenRun(name string) (Experiment, RunConfig) {
	x := small()
	x.Rounds, x.Cohort, x.Partition.Nodes = 3, CohortSettings{}, 6
	brokenRuns[name].change(&x)
	return x, RunConfig{Seed: 5, Fidelity: System, Coordinators: brokenRuns[name].coordinators,
		Workers: 1}
}

// A run in system fidelity is killed or stopped during rounds in which some updates have already
// been counted. After resuming, it gives the same models and results as an uninterrupted run.
func TestSystemResumes(t *testing.T) {
	tier.Costly.Require(t)
	if when := os.Getenv(killedRun); when != "" {
		runUntilKilled(t, when)
	}
	t.Parallel()
	for name, c := range brokenRuns {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x, cfg := brokenRun(name)
			want, math := digests(t, x, RunConfig{Seed: cfg.Seed})
			cfg.Dir = filepath.Join(t.TempDir(), "run")
			if c.founding {
				kill(t, name, cfg.Dir, moment{Enrolled: 3})
				if Founded(cfg.Dir) {
					t.Error("it was founded before all nodes were enrolled")
				}
			}
			kill(t, name, cfg.Dir, moment{Trained: 9, Round: 2})
			if c.coordinators == 0 { // elections are slow
				ctx, stop := context.WithCancel(fixture.Context(t))
				stopped := &cut{moment: moment{Trained: 8, Round: 3}, strike: stop}
				if r, err := stopped.run(ctx, x, cfg, c.bare); !errors.Is(err, context.Canceled) || r == nil ||
					r.Rounds != 2 {
					t.Fatalf("%+v: %v", r, err)
				}
			}
			got, err := new(cut).run(fixture.Context(t), x, cfg, c.bare)
			if err != nil {
				t.Fatal(err)
			}
			for i, m := range got.Series {
				if i >= len(want) || m.ModelDigest != want[i] {
					t.Errorf("round %d: model %s, want %v", i+1, m.ModelDigest, want)
				}
			}
			if len(got.Series) != len(want) || !reflect.DeepEqual(got.Final, math.Final) ||
				got.Saturated != math.Saturated {
				t.Errorf("%+v, want %+v", got, math)
			}
			if c.founding {
				if got.Saturated == 0 {
					t.Error("nothing saturated, which is to be counted over the breaks")
				}
				sameResult(t, x, cfg, got)
			}
		})
	}
}

// sameResult compares a result with that of an uninterrupted run, ignoring timings.
func sameResult(t *testing.T, x Experiment, cfg RunConfig, got *Result) {
	t.Helper()
	cfg.Dir, cfg.Start = "", nil
	want, err := Run(fixture.Context(t), x, cfg)
	if err != nil {
		t.Fatal(err)
	}
	want.Seconds, want.SecondsPerRound = got.Seconds, got.SecondsPerRound
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

const killedRun = "CHOIR_TEST_KILLED_RUN"

// killed specifies which run runUntilKilled executes, and when it is killed.
type killed struct {
	At        moment
	Name, Dir string
}

// kill runs an experiment in a child process, which kills itself at the given moment.
func kill(t *testing.T, name, dir string, at moment) {
	t.Helper()
	when, err := json.Marshal(killed{at, name, dir})
	if err != nil {
		t.Fatal(err)
	}
	ctx := fixture.Context(t)
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestSystemResumes$")
	cmd.Env = append(os.Environ(), killedRun+"="+string(when))
	out, err := cmd.CombinedOutput()
	if exit := (*exec.ExitError)(nil); ctx.Err() != nil || !errors.As(err, &exit) ||
		exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		t.Fatalf("%v, want a process that killed itself in time: %s", err, out)
	}
}

// runUntilKilled runs in the process that kill starts.
func runUntilKilled(t *testing.T, when string) {
	var k killed
	if err := json.Unmarshal([]byte(when), &k); err != nil {
		t.Fatal(err)
	}
	c := &cut{moment: k.At, strike: func() {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {} // until the kill takes effect
	}}
	x, cfg := brokenRun(k.Name)
	cfg.Dir = k.Dir
	r, err := c.run(testseed.Context(t), x, cfg, brokenRuns[k.Name].bare)
	t.Fatalf("it was not killed: %+v, %v", r, err)
}

// stoppedRun returns a run with a Byzantine node that was stopped in its second round, and its
// snapshot of the first round.
func stoppedRun(t *testing.T) (x Experiment, cfg RunConfig, snapshot *Snapshot) {
	t.Helper()
	x, cfg = brokenRun("a rule, and a liar who waits")
	cfg.Dir = filepath.Join(t.TempDir(), "run")
	ctx, stop := context.WithCancel(fixture.Context(t))
	c := &cut{moment: moment{Trained: 9, Round: 2}, strike: stop}
	if _, err := c.run(ctx, x, cfg, false); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	b, err := os.ReadFile(cfg.Dir + ".snapshot")
	if err == nil {
		snapshot, err = ReadSnapshot(bytes.NewReader(b))
	}
	if err != nil {
		t.Fatal(err)
	}
	return x, cfg, snapshot
}

// refuses fails the test unless Run returns an error that contains words. cure is true if the error
// must be ErrFederation, which means that deleting the run's directory would let it start again.
func refuses(t *testing.T, words string, cure bool, x Experiment, cfg RunConfig) {
	t.Helper()
	_, err := Run(fixture.Context(t), x, cfg)
	if err == nil || !strings.Contains(err.Error(), words) ||
		errors.Is(err, federation.ErrFederation) != cure {
		t.Errorf("%v, want %q", err, words)
	}
}

// System fidelity rejects the coordinator and node files of a different run, and does not modify a
// directory with unrelated content.
func TestSystemRefusesAnotherRun(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	x, cfg, snapshot := stoppedRun(t)
	other := cfg
	other.Seed++
	refuses(t, "belongs to another experiment or seed", true, x, other)
	other = cfg
	other.Coordinators = 3
	refuses(t, "has 1 coordinators; expected 3", true, x, other)
	faster := x
	faster.Local.LearningRate = .1
	refuses(t, "belongs to another experiment or seed", true, faster, cfg)

	cfg.Start = snapshot
	other = cfg
	other.Fidelity = Math
	refuses(t, "the snapshot has fidelity system; expected math", false, x, other)
	other = cfg
	other.Dir = ""
	refuses(t, "requires RunConfig.Dir", false, x, other)
	other.Dir = t.TempDir()
	refuses(t, "contains no saved coordinators and nodes to resume from", false, x, other)
	other.Start = nil
	note := filepath.Join(other.Dir, "note")
	if err := os.WriteFile(note, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	refuses(t, "the directory contains note, which does not belong to a run", false, x, other)
	if _, err := os.Stat(note); err != nil {
		t.Error(err)
	}
}

// A run can be resumed weeks later, after the certificates of its nodes have expired, as long as
// those of its coordinators are valid.
func TestSystemResumesAfterWeeks(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	x, cfg, snapshot := stoppedRun(t)
	cfg.Start = snapshot
	later := func(d time.Duration) RunConfig {
		c := cfg
		c.Now = func() time.Time { return time.Now().Add(d) }
		return c
	}
	refuses(t, "operator certificate", true, x, later(30*24*time.Hour))
	got, err := Run(fixture.Context(t), x, later(20*24*time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	sameResult(t, x, cfg, got)
}

// If files of a stopped run are damaged or missing, resuming it fails at once with the reason.
func TestSystemRefusesDamagedFiles(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	x, cfg, snapshot := stoppedRun(t)
	cfg.Start = snapshot
	computed, err := filepath.Glob(filepath.Join(cfg.Dir, testbedDir, "computed", "2.*"))
	if err != nil || len(computed) < 2 {
		t.Fatalf("of round 2 there is %v: %v", computed, err)
	}
	site := filepath.Join(cfg.Dir, federationDir)
	saved, log := filepath.Join(site, ".federation"),
		filepath.Join(site, federation.CoordinatorName(0), "raft.db")
	for _, c := range []struct {
		words string
		files []string
	}{
		{"but they were lost, which can happen after a power cut", computed},
		{"which can happen after a power cut",
			[]string{filepath.Join(cfg.Dir, testbedDir, "sent.jsonl")}},
		{"is damaged or was written by", []string{saved}},
		{"the file is damaged", []string{filepath.Join(site, federation.NodeName(0), "identity"),
			filepath.Join(site, federation.NodeName(0), "spare", "identity")}},
		{"raft.db: the file is truncated", []string{log}},
	} {
		mend := damage(t, c.files...)
		refuses(t, c.words, true, x, cfg)
		mend()
	}
	if err := os.Chmod(saved, 0o644); err != nil {
		t.Fatal(err)
	}
	refuses(t, "is readable by other users", false, x, cfg)
	if err := errors.Join(os.Chmod(saved, 0o600), os.Remove(log)); err != nil {
		t.Fatal(err)
	}
	refuses(t, "raft.db: no such file", true, x, cfg)
}

// damage truncates files to half their length. The returned function restores them.
func damage(t *testing.T, paths ...string) (mend func()) {
	t.Helper()
	var all [][]byte
	for _, path := range paths {
		whole, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, whole[:len(whole)/2], 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, whole)
	}
	return func() {
		for i, path := range paths {
			if err := os.WriteFile(path, all[i], 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// openTestbed returns a testbed on an existing directory.
func openTestbed(t *testing.T, tr *trial, dir string) *testbed {
	t.Helper()
	l, err := newTestbed(tr, dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.sent.close(); err != nil {
			t.Error(err)
		}
	})
	return l
}

// inventedUpdate makes an update that a node could have computed.
func inventedUpdate(tr *trial, place int) *fedavg.Update {
	u := &fedavg.Update{Vectors: [][]int32{make([]int32, tr.algorithm.Network.Size())}, Weight: 1}
	for i := range u.Vectors[0] {
		u.Vectors[0][i] = int32(i%7 - place - 9)
	}
	return u
}

// If Byzantine nodes were interrupted before sending their updates, they forge the same updates
// after resuming. They still see the other nodes' updates, although those nodes do not train again.
func TestResumedByzantineNodesForgeSameUpdates(t *testing.T) {
	x, cfg := brokenRun("a rule, and a liar who waits")
	x.Fleet.Liars = attack.Settings{Attack: "sign-flip", Nodes: 2, Scale: 5}
	trial, err := newTrial(x, cfg)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	forged := func(l *testbed, byzantine bool) (summary []*fedavg.Update) {
		var waiting []func(context.Context) (*fedavg.Update, error)
		for place := range trial.names {
			if trial.byzantine[place] == byzantine {
				if lie := l.Computed(federation.NodeName(place), 2, inventedUpdate(trial, place),
					nil); lie != nil {
					waiting = append(waiting, lie)
				}
			}
		}
		for _, lie := range waiting {
			u, err := lie(fixture.Context(t))
			if err != nil {
				t.Fatal(err)
			}
			summary = append(summary, u)
		}
		return summary
	}
	first := openTestbed(t, trial, dir)
	if summary := forged(first, false); summary != nil {
		t.Fatalf("honest nodes wait, for %v", summary)
	}
	summary := forged(first, true)
	if len(summary) != 2 ||
		reflect.DeepEqual(summary[0], inventedUpdate(trial, slices.Index(trial.byzantine, true))) {
		t.Fatalf("the liars tell %v", summary)
	}
	if again := forged(openTestbed(t, trial, dir), true); !reflect.DeepEqual(again, summary) {
		t.Errorf("%v, want %v", again, summary)
	}
	if missing := openTestbed(t, trial, dir).missing(3, trial.names[:1]); len(missing) != 1 {
		// Calling missing also starts round 3.
		t.Errorf("%v is missing in round 3", missing)
	}
	if left, err := filepath.Glob(filepath.Join(dir, "computed", "*")); err != nil || len(left) != 0 {
		t.Errorf("in round 3 %v is left: %v", left, err)
	}
}

// Updates of a closed round are never reported as missing, because their files are no longer
// needed.
func TestClosedRoundMissesNoUpdates(t *testing.T) {
	x, cfg := brokenRun("a rule, and a liar who waits")
	trial, err := newTrial(x, cfg)
	if err != nil {
		t.Fatal(err)
	}
	l := openTestbed(t, trial, t.TempDir())
	if missing := l.missing(1, trial.names); len(missing) != len(trial.names) {
		t.Errorf("%v are missing in round 1, want all of %v", missing, trial.names)
	}
	for round := range uint64(3) {
		l.available(jobName, 1+round, trial.names[0])
	}
	if missing := l.missing(1, trial.names); len(missing) != 0 {
		t.Errorf("%v are missing in round 1 when round 3 is open", missing)
	}
}
