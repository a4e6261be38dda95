package federation

import (
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/state"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

func everyMinute(spec *choirv1.JobSpec) {
	spec.Publish, spec.Rounds, spec.EveryRounds, spec.EveryMs, spec.SeenMs = "", 1, 1, 60e3, 20e3
	spec.StudentRows, spec.StudentEpochs = 20, 1
}

// untilReason waits until the job's status has a reason that contains all the given texts.
func (s *shops) untilReason(atMost time.Duration, texts ...string) *choirv1.JobStatus {
	s.t.Helper()
	for _, text := range texts {
		s.until("the reason "+text, atMost,
			func() bool { return strings.Contains(s.job("job").Reason, text) })
	}
	return s.job("job")
}

// untilJudged waits until the job is idle after another run that enough nodes have evaluated.
func (s *shops) untilJudged(after *choirv1.JobStatus, atMost time.Duration) {
	s.t.Helper()
	s.until("a run is judged", atMost, func() bool {
		job := s.job("job")
		return job.State == state.JobResting && job.Round > after.GetRound() && job.FailedRuns == 0 &&
			!strings.Contains(job.Reason, "half must")
	})
}

// Three of five shops go offline. The other two train without producing a release, and then wait
// for them. Absence is counted only while runs are being evaluated, so the job trains again after
// 93 s. That is a third of the time (14 times seen_ms) after which a node is considered gone.
func TestGuardAClosedFleetKeepsItsRelease(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 5, func(s *shops) {
		s.submit("job", 4, func(spec *choirv1.JobSpec) { everyMinute(spec); spec.MinimumCohort = 2 })
		s.untilJudged(nil, time.Minute)
		before := s.job("job")
		for i := range 3 {
			s.StopNode(NodeName(i))
		}
		held := s.untilReason(2*time.Minute, "only 2 of the 5 nodes", "node-01, node-02, node-03")
		wantRuns := func(runs uint64) {
			s.t.Helper()
			// each run has a training round and an evaluation round
			job, round := s.job("job"), held.Round+2*runs
			if job.Round != round || job.Release != before.Release {
				s.t.Errorf("round %d and release %d, want %d and %d", job.Round, job.Release, round,
					before.Release)
			}
		}
		time.Sleep(80 * time.Second) // longer than every_ms
		wantRuns(0)
		time.Sleep(40 * time.Second)
		wantRuns(1)
		held = s.job("job")
		for i := range 3 {
			s.restart(NodeName(i), false, 0)
		}
		s.untilJudged(held, 30*time.Second)
	})
}

// Two of nine nodes leave permanently, which breaks two of the three fixed sets.
func TestGuardARecurringJobWaitsForARegrouping(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 9, func(s *shops) {
		s.submitMasked("job", 1, func(_ *fedavg.Settings, spec *choirv1.JobSpec) { everyMinute(spec) })
		s.untilJudged(nil, time.Minute)
		before, gone := s.job("job"), s.heads()[:2]
		for _, name := range gone {
			s.StopNode(name)
		}
		s.untilReason(3*time.Minute, "could release nothing")
		time.Sleep(6 * time.Minute) // an unmasked job would have stopped waiting for them by now
		held := s.untilReason(time.Second, gone[0], gone[1], "choir job regroup --all")
		if held.Round != before.Round {
			s.t.Errorf("round %d, want %d", held.Round, before.Round)
		}
		s.trainOn(state.ActionRegroup)
		s.untilJudged(held, time.Minute)
		for _, name := range gone {
			s.restart(name, false, 0)
		}
	})
}

// One shop has a poor connection for several runs, and there are too few other shops to continue
// without it.
func TestARecurringJobOutlastsABadLine(t *testing.T) {
	hasty := func(spec *choirv1.JobSpec) {
		everyMinute(spec)
		spec.DurationMs, spec.LongestMs, spec.MaxAttempts = 3000, 0, 2
	}
	outlasts := func(s *shops) {
		s.untilJudged(nil, time.Minute)
		s.lines[far].Set(slowline.Shape{Up: 16, Down: 16})
		failed := s.untilReason(10*time.Minute, "2 runs in a row failed", "abandoned after 2 attempts")
		if failed.State != state.JobResting || failed.FailedRuns != 2 {
			s.t.Errorf("the job is %s after %d failed runs", failed.State, failed.FailedRuns)
		}
		s.lines[far].Set(slowline.Shape{})
		s.untilJudged(failed, 2*time.Minute)
	}
	t.Run("plain", func(t *testing.T) {
		withShops(t, 1, 1, 2, func(s *shops) {
			s.submit("job", 200, hasty)
			outlasts(s)
		})
	})
	t.Run("masked", func(t *testing.T) {
		tier.Costly.Require(t)
		withShops(t, 1, 1, 3, func(s *shops) {
			s.submitMasked("job", 1, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
				a.Architecture.Hidden = []int{200, 200}
				hasty(spec)
			})
			outlasts(s)
		})
	})
}

// heads returns the first member of each fixed set of the job.
func (s *shops) heads() (names []string) {
	records := s.records()
	cohort := last[*audit.RoundOpened](records).Cohort
	for _, set := range last[*audit.GroupsFixed](records).Members(cohort) {
		names = append(names, set[0])
	}
	return names
}
