package coordinator

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/race"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/hashicorp/raft"
)

// thousandRounds is the number of rounds, in thousands, that the coordinator in TestYears has run.
// The documented test uses 100.
func thousandRounds() int { return tier.Size(5) }

// inYears is the environment variable that passes the coordinator's directory and address to a
// child process of TestYears.
const inYears = "CHOIR_TEST_YEARS"

// A coordinator that has run 100,000 rounds of 1,000 jobs with 10,000 nodes is ready within 10
// seconds of starting, writes snapshots of less than 100 MB, and never uses more than 700 MB of
// memory. With fewer rounds the memory limit is 100 MB plus 6 MB per thousand rounds. The test runs
// in real time.
func TestYears(t *testing.T) {
	tier.Limits.Require(t)
	if at := os.Getenv(inYears); at != "" {
		liveOn(t, at)
		return
	}
	_, cfg, deps := founded(t)
	c, err := New(cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	young, err := c.replica.Wait(fixture.Context(t, tier.Timeout),
		func(s *state.State) bool {
			return len(s.Coordinators) == 1 &&
				s.Coordinators[0].Epoch.Epoch > 0
		})
	if err != nil {
		t.Fatal(err)
	}
	// The coordinator is not ready without this blob.
	model, err := c.blobs.Put([]byte("the last model of every job"))
	if err != nil {
		t.Fatal(err)
	}
	old := aged(young, thousandRounds())
	for _, j := range old.Jobs {
		j.Model = model
	}
	c.replica.SetState(old)
	if err := c.replica.Raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	cancel()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	child := exec.Command(os.Args[0], "-test.run=^TestYears$", "-test.v")
	child.Env = append(os.Environ(), inYears+"="+cfg.Dir+" "+cfg.Address)
	lastReported, err := child.CombinedOutput()
	t.Logf("%s", lastReported)
	if err != nil {
		t.Fatal(err)
	}
}

// aged returns the state after the given number of thousands of rounds. Each thousand adds ten
// finished jobs of 100 rounds, and 100 nodes.
func aged(young *state.State, thousands int) *state.State {
	s := *young
	s.Protocol, s.Nodes, s.Jobs = protocol.Current, map[string]state.Node{}, maps.Clone(young.Jobs)
	for i := range 100 * thousands {
		name := fmt.Sprintf("node-%05d", i)
		key := digestOf(name)
		s.Nodes[name] = state.Node{Key: key[:], Token: name, Spent: 40,
			Labels: map[string]string{"site": name}}
		s.Log = s.Log.Append(audit.Encode(&audit.Enrolled{Node: name, Key: key[:], Token: name}))
	}
	for i := range 10 * thousands {
		j := &state.Job{Name: fmt.Sprintf("job-%04d", i), State: state.JobFinished, Trained: 100, Keep: 8}
		for n := range uint64(100) {
			r := roundOf(j.Name, n+1, [4]string{fmt.Sprintf("node-%05d", i), fmt.Sprintf("node-%05d", i+1),
				fmt.Sprintf("node-%05d", i+2), fmt.Sprintf("node-%05d", i+3)})
			for _, record := range recordsOf(j.Name, r) {
				s.Log = s.Log.Append(audit.Encode(record))
			}
			if n+state.KeepRounds < 100 {
				r.Accepted, r.Batches, r.Cohort, r.Incidents = nil, nil, nil, nil
			}
			j.Model, j.Rounds = r.Next, append(j.Rounds, r)
		}
		s.Jobs[j.Name] = j
	}
	return &s
}

func digestOf(parts ...any) state.Digest { return sha256.Sum256([]byte(fmt.Sprint(parts...))) }

// roundOf returns a closed training round with four updates in one batch.
func roundOf(job string, number uint64, cohort [4]string) *state.Round {
	batch := state.Batch{ID: digestOf(job, number, "batch"), Sum: digestOf(job, number, "sum"),
		Coordinator: "c1", Nodes: cohort[:], Weight: 4000, Index: 5 * number, Term: 2}
	r := &state.Round{
		Number: number, Attempt: 1, Kind: choirv1.RoundKind_ROUND_KIND_TRAIN, Phase: state.PhaseClosed,
		Term: 2, Seed: number * 0x9e3779b97f4a7c15,
		Plan: digestOf(job, number, "plan"), Model: digestOf(job, number-1, "next"), Cohort: cohort[:],
		Invited: 4, Goal: 4, Count: 4, Weight: 4000,
		Opened: 5 * number, CutAt: 5*number + 2, Ended: 5*number + 4,
		Accepted: map[string]state.Acceptance{}, Batches: []state.Batch{batch},
		Incidents: map[string]string{}, Sum: batch.Sum, Next: digestOf(job, number, "next"),
		Evaluation: []state.Evaluation{{Nodes: 4, Examples: 1000, Correct: 900, Loss: 1 << 28,
			AUC: 912345}},
	}
	for _, name := range cohort {
		r.Accepted[name] = state.Acceptance{Update: digestOf(job, number, name), Weight: 1000,
			Batch: batch.ID, Index: batch.Index}
	}
	return r
}

// recordsOf returns the audit records of a round.
func recordsOf(job string, r *state.Round) []audit.Record {
	accepted := &audit.BatchAccepted{Job: job, Round: r.Number, Attempt: 1, Batch: r.Batches[0].ID,
		Sum: r.Sum, Coordinator: "c1"}
	for _, name := range r.Cohort {
		accepted.Accepted = append(accepted.Accepted,
			audit.Accepted{Node: name, Update: r.Accepted[name].Update, Weight: 1000})
	}
	return []audit.Record{
		&audit.RoundOpened{Job: job, Round: r.Number, Attempt: 1, RoundKind: 2, Plan: r.Plan,
			Model: r.Model, Cohort: r.Cohort, MinimumCohort: 2, Goal: 4},
		accepted,
		&audit.RoundCut{Job: job, Round: r.Number, Attempt: 1, Count: 4, Weight: 4000},
		&audit.Charged{Job: job, Round: r.Number, Attempt: 1, Mechanism: "none", Nodes: 4},
		&audit.RoundClosed{Job: job, Round: r.Number, Attempt: 1, Count: 4, Weight: 4000, Sum: r.Sum,
			Model: r.Next, EvalExamples: 1000, EvalCorrect: 900, EvalLoss: 1 << 28},
	}
}

// liveOn runs in a child process. It starts the coordinator with the long history, makes it write a
// snapshot, and takes the measurements.
func liveOn(t *testing.T, at string) {
	dir, address, _ := strings.Cut(at, " ")
	cfg, deps := newFederation(t, loopback{t}).configure(filepath.Base(dir))
	cfg.Dir = dir
	cfg.Cluster, cfg.Address, cfg.Health = "test", address, freeport.Address(t)
	start := time.Now()
	c, err := New(cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	if _, err := c.replica.Wait(fixture.Context(t, tier.Timeout),
		func(s *state.State) bool { return len(s.Jobs) == 10*thousandRounds() }); err != nil {
		t.Fatal(err)
	}
	fixture.Eventually(t, "it is ready", func() bool {
		reply, err := http.Get("http://" + cfg.Health + "/readyz")
		return err == nil && reply.Body.Close() == nil && reply.StatusCode == http.StatusOK
	})
	took, begun := time.Since(start), peakMemory(t)
	if err := c.replica.Raft.Snapshot().Error(); err != nil &&
		!errors.Is(err, raft.ErrNothingNewToSnapshot) {
		t.Fatal(err)
	}
	peak := peakMemory(t)
	metas, err := c.replica.Snapshots.List()
	if err != nil || len(metas) == 0 {
		t.Fatalf("%d snapshots: %v", len(metas), err)
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if limit := int64(100+6*thousandRounds()) << 20; peak > limit && !race.Enabled {
		t.Errorf("it took %d bytes of memory, want %d at most", peak, limit)
	}
	if limit := int64(thousandRounds()) << 20; metas[0].Size > limit {
		t.Errorf("its snapshot has %d bytes, want %d at most", metas[0].Size, limit)
	}
	if took > 10*time.Second && !race.Enabled {
		t.Errorf("it was ready after %v, want 10s at most", took)
	}
	t.Logf("%d thousand rounds: started in %v, snapshot %d MB, memory %d MB at the start, %d MB at most", thousandRounds(), took, metas[0].Size>>20, begun>>20, peak>>20)
}

// peakMemory returns the peak memory usage of this process, in bytes.
func peakMemory(t *testing.T) int64 {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		tier.Unsupported(t, "%v", err)
	}
	_, line, _ := bytes.Cut(status, []byte("VmHWM:"))
	var kilobytes int64
	if _, err := fmt.Sscan(string(line), &kilobytes); err != nil {
		t.Fatal(err)
	}
	return kilobytes << 10
}
