package federation

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/readers"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// wantAttempts waits for a job to end, and compares its training attempts with want. An attempt is
// written as its round number, then "a" (adopted groups) or "f" (fresh keys), then its number of
// updates or "x" (abandoned).
func (s *shops) wantAttempts(name, want string) *choirv1.JobStatus {
	s.t.Helper()
	job := s.ended(name, "finished")
	var got []string
	for _, r := range job.Rounds[1:] {
		one := fmt.Sprint(r.Round, map[bool]string{true: "a", false: "f"}[r.Masking.Adopted])
		if r.State == "closed" {
			got = append(got, fmt.Sprint(one, r.Accepted))
		} else {
			got = append(got, one+"x")
		}
	}
	if strings.Join(got, " ") != want {
		s.t.Errorf("attempts %v, want %s:\n%s", got, want, describe(job))
	}
	return job
}

// starts returns a function that reports the time between a node's uploads in two rounds.
func (s *shops) starts(name string) func(from, to uint64) time.Duration {
	var at sync.Map
	s.onStep(func(m moment) {
		if m.node == name && m.step == "input" {
			at.Store(m.round, time.Now())
		}
	})
	return func(from, to uint64) time.Duration {
		first, _ := at.Load(from)
		last, _ := at.Load(to)
		return last.(time.Time).Sub(first.(time.Time))
	}
}

func trees(a *fedavg.Settings, _ *choirv1.JobSpec) {
	a.Architecture = model.Architecture{Name: "trees", Depth: 2}
}

// oneAttempt makes a job fail at the first attempt that counts as failed.
func oneAttempt(_ *fedavg.Settings, spec *choirv1.JobSpec) { spec.MaxAttempts = 1 }

// Three of four nodes train the same trees twice, without and with keys prepared in advance. The
// first job sets a goal, so its cohort counts as sampled and no keys are prepared.
func TestMaskedRoundsAheadSaveTwoRoundTrips(t *testing.T) {
	tier.Long.Require(t)
	const trip = 400 * time.Millisecond
	var trips [2]float64
	var sums [2]string
	t.Run("runs", func(t *testing.T) {
		for i, want := range []string{"1f3 2f3 3f3 4f3", "1f3 2a3 3a3 4a3"} {
			t.Run(want, func(t *testing.T) {
				withShops(t, 1, 1, 4, func(s *shops) {
					s.StopNode(NodeName(3))
					time.Sleep(10 * time.Second)
					for _, line := range s.lines {
						line.Set(slowline.Shape{RoundTrip: trip})
					}
					between := s.starts(far)
					s.submitMasked("job", 4, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
						trees(a, spec)
						if i == 0 {
							spec.Goal = 3
						}
					})
					for _, r := range s.wantAttempts("job", want).Rounds {
						sums[i] += fmt.Sprintf("%.4x %.4x; ", r.Sum, r.Model)
					}
					trips[i] = between(2, 4).Seconds() / 2 / trip.Seconds()
					s.restart(NodeName(3), false, 0)
				})
			})
		}
	})
	t.Logf("round trips a round: %.2f with fresh keys, %.2f prepared", trips[0], trips[1])
	if trips[0]-trips[1] < 1.9 || sums[0] != sums[1] {
		t.Errorf("round trips %.2f, sums and models %q", trips, sums)
	}
}

// addRows adds rows to a node, which changes its weight.
func (s *shops) addRows(name string, round uint64) {
	var file bytes.Buffer
	rows := noisyRows(s.rng, 16*int(round), false) // enough to change its weight
	s.must(readers.WriteCSV(&file, s.cfg.Schema, rows))
	_, err := s.Node(name).Store().Import(s.t.Context(), &file,
		node.Source{Name: fmt.Sprint(round), Part: store.Train})
	s.must(err)
}

// A node's rows change after each of rounds 1 to 3. It drops out of round 2, and then announces no
// keys in advance until its weight is stable. If its group needs the node, the round is retried,
// which does not count as a failure. No round waits for the node.
func TestMaskedNodeWhoseRowsChangeDropsOutOnce(t *testing.T) {
	for nodes, want := range map[int]string{
		3: "1f3 2ax 2f3 3a3 4a3",
		4: "1f4 2a3 3f4 4f4 5f4 6a4",
	} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			if nodes == 4 {
				tier.Long.Require(t)
			}
			withShops(t, 1, 1, nodes, func(s *shops) {
				changes := map[int]uint64{3: 1, 4: 3}[nodes]
				var seen sync.Map
				s.onStep(func(m moment) {
					if m.node == far && m.step == "shares" && m.round >= 1 && m.round <= changes {
						if _, again := seen.LoadOrStore(m.round, true); !again {
							s.addRows(far, m.round)
						}
					}
				})
				between := s.starts(NodeName(2))
				s.submitMasked("job", uint64(2*nodes-2), oneAttempt)
				s.wantAttempts("job", want)
				if took := between(1, 3); took > 1500*time.Millisecond {
					s.t.Errorf("two rounds took %v", took)
				}
				declined := fmt.Sprint(s.status(far).Declined)
				if strings.Count(declined, "changed after it announced") != 1 {
					s.t.Errorf("it declined %s", declined)
				}
			})
		})
	}
}

// A node restarts after it has prepared round 2, so it loses its secrets. A fixed group is retried
// with all its members. Any other group continues without the node for one round.
func TestMaskedNodeRestartsWithAPreparedSetup(t *testing.T) {
	tier.Long.Require(t)
	for want, change := range map[string]func(*fedavg.Settings, *choirv1.JobSpec){
		"1f4 2ax 2f4 3a4": trees,
		"1f4 2a3 3f4":     oneAttempt,
	} {
		t.Run(want, func(t *testing.T) {
			withShops(t, 1, 1, 4, func(s *shops) {
				stopped := s.stopAt(moment{far, "job", 1, "unmask"}, false)
				s.onStep(func(m moment) { // delay the round's end until the node is back
					if m.node != far && m.round == 1 && m.step == "unmask" {
						time.Sleep(time.Second)
					}
				})
				between := s.starts(NodeName(2))
				s.submitMasked("job", 3, change)
				<-stopped
				s.restart(far, false, 0)
				s.wantAttempts("job", want)
				if took := between(1, 3); took > 2500*time.Millisecond {
					s.t.Errorf("two rounds took %v", took)
				}
			})
		})
	}
}

// A new node participates in the very next round, which therefore uses fresh keys.
func TestMaskedNewcomerEndsAPreparedSetup(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 4, func(s *shops) {
		s.takeOffline(far)
		waits, back := make(chan struct{}), make(chan struct{})
		wait := sync.OnceFunc(func() { close(waits) })
		s.onStep(func(m moment) {
			if m.round == 2 && m.step == "unmask" {
				wait()
				<-back
			}
		})
		s.submitMasked("job", 4, oneAttempt)
		<-waits
		s.restart(far, false, 0)
		time.Sleep(time.Second)
		close(back)
		s.wantAttempts("job", "1f3 2a3 3f4 4a4")
	})
}

// The leader dies in a round that adopted prepared keys, after the next round has also been
// prepared. The new leader gets the groups from the log and the shares from the nodes.
func TestMaskedSetupOutlivesItsLeader(t *testing.T) {
	tier.Long.Require(t)
	for _, step := range stepsToTry(tier.Soak, "confirm") {
		t.Run(step, func(t *testing.T) {
			var k *LeaderKill
			withShops(t, 1, 3, 4, func(s *shops) {
				for _, line := range s.lines {
					line.Set(slowline.Shape{RoundTrip: 50 * time.Millisecond})
				}
				k.Attach(s.Federation)
				s.onStep(func(m moment) { k.Step(m.job, m.round, 1, m.step) })
				s.submitMasked("job", 3, oneAttempt)
				job := s.finishIn("job", "4/4 t3")
				if _, _, ok := k.Failover(); !ok {
					s.t.Error("the leader was not killed")
				}
				// If the leader dies before the cut, the prepared keys may reach the new leader too
				// late.
				afterCut := step == "confirm" || step == "unmask"
				if !job.Rounds[2].Masking.Adopted || afterCut && !job.Rounds[3].Masking.Adopted {
					s.t.Errorf("rounds 2 and 3 are not adopted: %v", job.Rounds)
				}
			}, func(_ *shops, cfg *FederationConfig) {
				k = NewLeaderKill("job", 2, cfg.Network, time.Now)
				k.At(step)
				cfg.Coordinator = k.Observer()
			})
		})
	}
}

// All updates round to zero, so round 2 starts from the same model as round 1. Nodes then withhold
// their evaluations, although they announced them in advance.
func TestMaskedRoundOnAnUnchangedModelTakesFreshKeys(t *testing.T) {
	withShops(t, 1, 1, 3, func(s *shops) {
		s.submitMasked("job", 2, func(a *fedavg.Settings, _ *choirv1.JobSpec) {
			a.Local.LearningRate = 1e-20
		})
		s.wantAttempts("job", "1f3 2f3")
	})
}
