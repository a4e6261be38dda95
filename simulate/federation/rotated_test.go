package federation

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// submitRotated submits a masked job that uses the codec. Its model has two hidden layers of the
// given width.
func (s *shops) submitRotated(rounds uint64, width int, strategy string) {
	s.submitMasked("job", rounds, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
		a.Architecture.Hidden, a.Compression.Codec = []int{width, width}, fedavg.CodecAdaptive
		a.Strategy.Name, spec.MaxAttempts = strategy, 1
	})
}

// rotatedRounds returns the rounds whose tiles were compressed.
func (s *shops) rotatedRounds() (rounds []uint64) {
	for _, r := range s.records() {
		if opened, ok := r.(*audit.RoundOpened); ok {
			if p := s.kept.TilePlan(opened.Job, opened.Round, opened.Attempt); p != nil && p.Rotates() {
				rounds = append(rounds, opened.Round)
			}
		}
	}
	return rounds
}

// The model is as large as the 2NN. The test counts everything that a node sends in a round: keys,
// shares, evaluations, envelopes, polls and TLS overhead.
func TestTenMaskedNodesSendAThirdOfFloat32(t *testing.T) {
	tier.Costly.Require(t)
	const width = 444
	const float32Bytes = 4 * (width*width + 4*width + 1) // without the first layer's weights
	withShops(t, 1, 1, 10, func(s *shops) {
		var mu sync.Mutex
		sent := map[moment]int64{}
		s.onStep(func(m moment) {
			mu.Lock()
			defer mu.Unlock()
			sent[m] = s.cfg.Network.Sent(m.node)
		})
		s.submitRotated(3, width, "fedavg")
		job := s.ended("job", "finished")
		for _, r := range job.Rounds[1:] { // skip the statistics round, which is summed in fixed sets
			if r.State != "closed" || groupsOf(r) != "10/10 t6" {
				s.t.Fatalf("want one group:\n%s", describe(job))
			}
		}
		mu.Lock()
		defer mu.Unlock()
		for _, name := range s.Nodes() {
			bytes := sent[moment{name, "job", 3, "input"}] - sent[moment{name, "job", 2, "input"}]
			if bytes > float32Bytes/3 || bytes < float32Bytes/4 {
				s.t.Errorf("%s sent %d bytes in round 2, and float32 has %d", name, bytes, float32Bytes)
			} else if name == far {
				s.t.Logf("%d bytes, %.3f of float32", bytes, float64(bytes)/float32Bytes)
			}
		}
	})
}

// A shop with a hundred times as many rows joins in round 2. Its group's sum wraps around, and the
// leader dies just before it would detect that. The round is void even though the other group's sum
// is correct.
func TestGuardAWrapVoidsOneRound(t *testing.T) {
	tier.Long.Require(t)
	var kill *LeaderKill
	large := NodeName(6)
	withShops(t, 1, 3, 7, func(s *shops) {
		s.pin(s.Nodes()[:3]...)
		s.pin(s.Nodes()[3:]...)
		s.StopNode(large)
		time.Sleep(time.Minute)
		kill.Attach(s.Federation)
		s.onStep(func(m moment) {
			if m == (moment{NodeName(0), "job", 1, "confirm"}) {
				s.restart(large, false, 0)
				time.Sleep(5 * time.Second)
			}
			kill.Step(m.job, m.round, 1, m.step)
		})
		s.submitRotated(4, 64, "scaffold")
		job := s.ended("job", "finished")
		for _, r := range job.Rounds {
			if wraps := r.Round == 2; r.Masking.Void != wraps || (r.State == "closed") == wraps ||
				r.Masking.Wrapped != wraps || strings.Contains(r.Reason, "the masked sum overflowed") != wraps {
				s.t.Fatalf("want round 2 void by a wrap:\n%s", describe(job))
			}
		}
		if got := s.rotatedRounds(); !slices.Equal(got, []uint64{2, 4}) || kill.Victim() == "" {
			s.t.Errorf("rounds %v are rotated, want 2 and 4; %q was killed", got, kill.Victim())
		}
		if i := last[*audit.Incident](s.records()); i != nil {
			s.t.Errorf("somebody is blamed: %+v", i)
		}
	}, func(s *shops, cfg *FederationConfig) {
		cfg.Parts[6].Train = noisyRows(s.rng, 2000, false)
		kill = NewLeaderKill("job", 2, cfg.Network, time.Now)
		kill.At("unmask")
		cfg.Coordinator = kill.Observer()
	})
}

// In a narrow ring, a wrong mask looks like wraparound. The exact round that follows identifies the
// faulty node.
func TestWrongMasksDoNotHideBehindAWrap(t *testing.T) {
	tier.Long.Require(t)
	var f fault
	withShops(t, 1, 1, 4, func(s *shops) {
		s.onStep(func(m moment) { f.repaired.Store(m.round < 2) })
		s.submitMasked("job", 5, func(a *fedavg.Settings, _ *choirv1.JobSpec) {
			a.Architecture.Hidden, a.Compression.Codec = []int{64, 64}, fedavg.CodecAdaptive
		})
		s.wantLeftOut(s.ended("job", "finished"), "incorrect masks")
		s.wantIncidents("3 group 1 group-sum", "3 "+far+" wrong-masks")
		if got := s.rotatedRounds(); !slices.Equal(got, []uint64{2, 5}) {
			s.t.Errorf("rounds %v are rotated, want 2 and 5", got)
		}
	}, f.install)
}
