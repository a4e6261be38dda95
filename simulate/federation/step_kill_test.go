package federation

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/coordinator"
	"choir.example/fedavg"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// stepsToTry returns the protocol steps in which a test injects its fault: all steps if the
// exhaustive suite is enabled, and the usual steps otherwise.
func stepsToTry(exhaustive tier.Suite, usual ...string) []string {
	if exhaustive.Enabled() {
		return maskedSteps
	}
	return usual
}

// moment identifies the point at which a node starts a step of a masked round.
type moment struct {
	node, job string
	round     uint64
	step      string
}

// onStep adds a function that nodes call before each step.
func (s *shops) onStep(f func(moment)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hooks = append(s.hooks, f)
}

func (s *shops) step(m moment) {
	s.mu.Lock()
	hooks := s.hooks
	s.mu.Unlock()
	for _, f := range hooks {
		f(m)
	}
}

// stopAt stops a node when it first reaches the given moment, and then closes the returned channel.
// If killed is true, the node stops without notifying the coordinators.
func (s *shops) stopAt(at moment, killed bool) <-chan struct{} {
	stopped := make(chan struct{})
	stop := sync.OnceFunc(func() {
		if killed {
			s.lines[at.node].Cut(5 * time.Second)
		}
		s.StopNode(at.node)
		close(stopped)
	})
	s.onStep(func(m moment) {
		if m == at {
			stop()
		}
	})
	return stopped
}

// In each protocol step, the leader is killed while it holds three responses in memory, together
// with as many nodes as a 4-of-6 threshold allows. The round closes at its first attempt and is
// charged once. At the end, its sum must equal the survivors' unmasked sum, and the audit log must
// verify.
func TestGuardLeaderKilledInEachStep(t *testing.T) {
	tier.Long.Require(t)
	var kills []*LeaderKill
	aim := func(_ *shops, cfg *FederationConfig) {
		for _, step := range maskedSteps {
			kills = append(kills, NewLeaderKill(step, 1, cfg.Network, time.Now))
			kills[len(kills)-1].At(step)
		}
		cfg.Coordinator.RoundClosed = kills[len(kills)-1].Observer().RoundClosed
		cfg.Coordinator.Leading = func(name string, term uint64) {
			for _, k := range kills {
				k.Observer().Leading(name, term)
			}
		}
	}
	want := []string{"4/4 t3", "4/6 t4", "4/6 t4", "6/6 t4", "6/6 t4"}
	withShops(t, 1, 3, 6, func(s *shops) {
		for i, step := range maskedSteps {
			k, late := kills[i], []string{NodeName(i), NodeName(i + 1), NodeName((i + 2) % 6)}
			lost := late[:2]
			k.Attach(s.Federation)
			s.onStep(func(m moment) {
				if m == (moment{m.node, step, 1, step}) {
					if !slices.Contains(late, m.node) {
						return
					}
					time.Sleep(500 * time.Millisecond)
				}
				k.Step(m.job, m.round, 1, m.step)
			})
			for _, name := range lost {
				s.stopAt(moment{name, step, 1, step}, true)
			}
			s.submitMasked(step, 1, nil)
			s.until(step+": the step ends under a new leader", 90*time.Second, func() bool {
				_, _, ok := k.Failover()
				return ok
			})
			job := s.ended(step, "finished")
			_, took, _ := k.Failover()
			if len(job.Rounds) != 2 || groupsOf(job.Rounds[1]) != want[i] {
				s.t.Fatalf("%s: want one attempt with %s:\n%s", step, want[i], describe(job))
			}
			s.t.Logf("%s: the step ended %v after the kill", step, took)
			s.must(s.Restart(k.Victim()))
			for _, name := range lost {
				s.restart(name, false, 0)
			}
			time.Sleep(15 * time.Second)
		}
		charges := map[string]int{}
		for _, r := range s.records() {
			if c, ok := r.(*audit.Charged); ok && c.Round == 1 {
				charges[c.Job]++
			}
		}
		for _, step := range maskedSteps {
			if charges[step] != 1 {
				s.t.Errorf("%s: %d charges", step, charges[step])
			}
		}
	}, aim)
}

var narrow = slowline.Shape{Up: 64, Down: 64, RoundTrip: 600 * time.Millisecond}

// A group of three needs every member. A member that restarts costs at most one attempt. Once it
// has confirmed, a restart costs nothing, because its response is stored on disk.
func TestMaskedNodeRestartsInEachStep(t *testing.T) {
	tier.Long.Require(t)
	for name, c := range map[string]struct {
		killed bool
		line   slowline.Shape
		steps  []string
	}{
		"stopped":               {steps: stepsToTry(tier.Soak, "unmask")},
		"killed on a slow line": {true, narrow, maskedSteps},
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 3, func(s *shops) {
				for _, line := range s.lines {
					line.Set(c.line)
				}
				for _, step := range c.steps {
					stopped := s.stopAt(moment{far, step, 1, step}, c.killed)
					s.submitMasked(step, 1, nil)
					<-stopped
					s.restart(far, false, 5*time.Second)
					job, limit := s.ended(step, "finished"), 3
					if step == "unmask" {
						limit = 2
					}
					if n := len(job.Rounds); n > limit || groupsOf(job.Rounds[n-1]) != "3/3 t3" {
						s.t.Errorf("%s:\n%s", step, describe(job))
					}
				}
			})
		})
	}
}

// On 64 kbit/s connections, the leader dies during a step of a round, and one connection is
// interrupted repeatedly. Every round must still count every node.
func TestLeaderKilledOnSlowLines(t *testing.T) {
	tier.Long.Require(t)
	for _, step := range stepsToTry(tier.Soak, "confirm") {
		t.Run(step, func(t *testing.T) {
			var k *LeaderKill
			withShops(t, 1, 3, 4, func(s *shops) {
				for _, line := range s.lines {
					line.Set(narrow)
				}
				s.cutEvery(far, 20*time.Second, time.Second)
				k.Attach(s.Federation)
				s.onStep(func(m moment) { k.Step(m.job, m.round, 1, m.step) })
				s.submitMasked("job", 2, nil)
				s.finishIn("job", "4/4 t3")
				if _, _, ok := k.Failover(); !ok {
					s.t.Error("the leader was not killed")
				}
			}, func(_ *shops, cfg *FederationConfig) {
				k = NewLeaderKill("job", 1, cfg.Network, time.Now)
				k.At(step)
				cfg.Coordinator = k.Observer()
			})
		})
	}
}

// Tree training subtracts one sum from another, so the job waits for a missing node even though the
// other nodes could form a group.
func TestMaskedTreesWaitForANode(t *testing.T) {
	tier.Long.Require(t)
	for _, step := range stepsToTry(tier.Soak, "input") {
		t.Run(step, func(t *testing.T) {
			withShops(t, 1, 1, 4, func(s *shops) {
				if step == "confirm" || step == "unmask" {
					tier.Unsupported(s.t, "the sum has the node's update, and the others unmask it")
				}
				stopped := s.stopAt(moment{far, "job", 2, step}, true)
				s.submitMasked("job", 4, func(a *fedavg.Settings, _ *choirv1.JobSpec) {
					a.Architecture = model.Architecture{Name: "trees", Depth: 2}
				})
				<-stopped
				time.Sleep(4 * time.Minute)
				if job := s.job("job"); job.State != "running" || job.Round != 1 ||
					!strings.Contains(job.Reason, far) {
					s.t.Errorf("the job is %s after round %d: %s\n%s", job.State, job.Round, job.Reason,
						describe(job))
				}
				s.restart(far, false, 0)
				job := s.ended("job", "finished")
				for _, r := range job.Rounds {
					if r.State == "closed" && groupsOf(r) != "4/4 t3" || job.Round != 4 {
						s.t.Fatalf("want four rounds of all nodes:\n%s", describe(job))
					}
				}
			})
		})
	}
}

// backup returns the backup that an operator receives, before it is encrypted.
func (f *Federation) backup(t *testing.T) []byte {
	stream, err := choirv1.NewUpkeepClient(&failoverConn{f}).Backup(t.Context(),
		&choirv1.BackupRequest{})
	var file []byte
	if err == nil {
		file, err = readStream(stream.Recv)
	}
	if err != nil {
		t.Error(err)
	}
	return file
}

// restore replaces the only coordinator with a new one at the same address, restored from a backup.
func (s *shops) restore(backup []byte) {
	lost := s.voters[0]
	s.Kill(lost.Name)
	time.Sleep(5 * time.Second)
	cfg := coordinator.DefaultConfig()
	cfg.Name, cfg.Dir, cfg.Address = "new", filepath.Join(s.cfg.Dir, "new"), lost.Address
	deps := coordinator.Deps{Log: s.cfg.Log, Dial: s.cfg.Network.Dialer(cfg.Name), Now: time.Now,
		Rand: testseed.Reader(s.t, "keys")}
	_, err := coordinator.Restore(cfg, deps, s.authority, bytes.NewReader(backup), 0)
	s.must(err)
	deps.Listener, err = s.cfg.Network.Relisten(cfg.Name, cfg.Address)
	s.must(err)
	s.voters = []coordinator.Voter{{Name: cfg.Name, Address: cfg.Address}}
	s.must(s.run(&runningCoordinator{coordinatorSetup: coordinatorSetup{config: cfg, deps: deps}}))
}

// A backup is restored after later rounds were unmasked, and one node stays offline. A second sum
// for such a round would reveal that node's update, so training skips those rounds. A statistics
// round cannot be skipped, so the job fails in that case.
func TestRestoreAfterUnmasking(t *testing.T) {
	tier.Long.Require(t)
	for from, state := range map[uint64]string{0: "failed", 2: "finished"} {
		t.Run(fmt.Sprint("round ", from), func(t *testing.T) {
			withShops(t, 1, 1, 4, func(s *shops) {
				var backup []byte
				s.onStep(func(m moment) {
					if m == (moment{far, "job", from, "keys"}) && backup == nil {
						backup = s.backup(s.t)
					}
				})
				var stopped []<-chan struct{}
				for _, name := range s.Nodes() {
					stopped = append(stopped, s.stopAt(moment{name, "job", 4, "keys"}, true))
				}
				s.submitMasked("job", 5, nil)
				for _, one := range stopped {
					<-one
				}
				s.restore(backup)
				for _, name := range s.Nodes()[1:] {
					s.restart(name, false, 0)
				}
				job := s.ended("job", state)
				s.t.Logf("%s\n%s", job.Reason, describe(job))
				var closed []uint64
				for _, r := range job.Rounds {
					if r.State == "closed" {
						closed = append(closed, r.Round)
					}
				}
				if from > 0 && !slices.Equal(closed, []uint64{0, 1, 4, 5}) || from == 0 && closed != nil {
					s.t.Errorf("closed rounds %v", closed)
				}
				s.restart(far, false, 0)
			}, func(s *shops, _ *FederationConfig) {
				s.forgotten = func(r audit.Receipt) bool { return r.Round >= from && r.Round < 4 }
			})
		})
	}
}
