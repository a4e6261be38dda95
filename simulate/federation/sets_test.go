package federation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

func publishing(_ *fedavg.Settings, spec *choirv1.JobSpec) { spec.Publish = "" }

// evaluated lists the number of updates and of evaluated rows for each closed round. Each shop has
// 20 validation rows.
func (s *shops) evaluated() string {
	var all []string
	for _, record := range s.records() {
		if r, ok := record.(*audit.RoundClosed); ok {
			all = append(all, fmt.Sprintf("%d:%d", r.Count, r.EvalExamples))
		}
	}
	return strings.Join(all, " ")
}

// A node drops out after distributing its shares. The other nodes' updates all count, but only the
// evaluations of the other fixed sets do.
func TestGuardADropOutCostsOnlyItsSetsEvaluation(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 9, func(s *shops) {
		s.stopAt(moment{far, "job", 2, "input"}, true)
		s.submitMasked("job", 3, publishing)
		job := s.ended("job", "finished")
		if got, want := s.evaluated(), "9:0 9:180 8:120 8:120 6:120"; got != want {
			s.t.Errorf("updates and rows %s, want %s\n%s", got, want, describe(job))
		}
		s.serves(NodeName(1), 1, time.Minute)
		s.restart(far, false, 0)
	})
}

// Four nodes form one fixed set. When one of them is missing, the job stops training until a person
// regroups it.
func TestGuardAJobNeverRegroupsItself(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 4, func(s *shops) {
		s.stopAt(moment{far, "job", 2, "input"}, false)
		s.submitMasked("job", 5, stoppingEarly)
		s.until("the job waits", 10*time.Minute,
			func() bool { return strings.Contains(s.job("job").Reason, "choir job regroup --all") })
		time.Sleep(time.Minute)
		job := s.job("job")
		for _, text := range []string{job.Reason, strings.Join(job.Notes, "\n")} {
			if !strings.Contains(text, far) || !strings.Contains(text, "choir job regroup --all") {
				s.t.Errorf("the status says %q", text)
			}
		}
		if got, want := s.evaluated(), "4:0 4:80 3:0"; got != want {
			s.t.Errorf("updates and rows %s, want %s\n%s", got, want, describe(job))
		}
		s.restart(NodeName(1), false, 0)
		_, err := s.Operator().ControlJob(s.t.Context(),
			&choirv1.ControlJobRequest{Name: "job", Action: state.ActionRegroup})
		s.must(err)
		s.ended("job", "finished")
		if got := s.evaluated(); !strings.HasSuffix(got, " 3:60") {
			s.t.Errorf("after the regrouping: %s", got)
		}
		s.serves(NodeName(1), 1, time.Minute)
		if r := last[*audit.JobControlled](s.records()); r.Action != audit.ActionRegroup {
			s.t.Errorf("the log has %+v", r)
		}
		s.restart(far, false, 0)
	})
}

// Sampled cohorts consist of whole fixed sets, so every round has metrics and every node is sampled
// eventually. A node misses a round with probability 0.57, so the test fails by accident, with one
// of the 15 nodes missing every round, about once in five million runs.
func TestSampledCohortsEvaluate(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 1, 1, 15, func(s *shops) {
		s.submitMasked("job", 30, func(_ *fedavg.Settings, spec *choirv1.JobSpec) {
			spec.Publish, spec.Goal, spec.OverSelectionPercent = "", 6, 30
		})
		s.ended("job", "finished")
		// only the statistics round has no evaluated rows
		if got := s.evaluated(); strings.Count(got, ":0") != 1 {
			s.t.Errorf("updates and rows %s", got)
		}
		for _, name := range s.Nodes() {
			if s.sent(name) == 0 {
				s.t.Errorf("%s took no part", name)
			}
		}
	})
}

func (s *shops) wantNote(want string) {
	s.t.Helper()
	if got := strings.Join(s.job("job").Notes, "\n"); !strings.Contains(got, want) {
		s.t.Errorf("the notes say %q, want %q", got, want)
	}
}

func stoppingEarly(_ *fedavg.Settings, spec *choirv1.JobSpec) {
	spec.Publish, spec.Patience, spec.MinGainPpm = "", 1, 1000
}

// One of five nodes has no validation rows, so no training round has an evaluation.
func TestGuardASilencedSetEndsNoTraining(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 5, func(s *shops) {
		s.submitMasked("job", 5, stoppingEarly)
		s.ended("job", "finished")
		if got, want := s.evaluated(), "5:0 5:0 5:0 5:0 5:0 5:0 5:80"; got != want {
			s.t.Errorf("updates and rows %s, want %s", got, want)
		}
		s.wantNote(far + " sent no evaluation; import validation rows on those nodes")
		s.wantNote("no round was evaluated")
	}, func(_ *shops, cfg *FederationConfig) { cfg.Parts[0].Validation = nil })
}

// In a set of three equal nodes with one colluder, each honest node makes up half of the remaining
// sum. A maximum share of 0.3 therefore needs a set of five.
func TestAShareBoundEnlargesItsSet(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 10, func(s *shops) {
		s.nodes[far].config.Policy.MaxShare = .3
		s.restart(far, false, 0)
		// the node must be back for the statistics round, which forms the sets
		time.Sleep(10 * time.Second)
		s.submitMasked("job", 2, publishing)
		s.ended("job", "finished")
		if got, want := s.evaluated(), "10:0 10:200 10:200 10:200"; got != want {
			s.t.Errorf("updates and rows %s, want %s", got, want)
		}
	})
}

// Two of five nodes miss the statistics round, and are too few to form their own fixed set.
func TestStatusNamesNodesWithoutASet(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 5, func(s *shops) {
		s.takeOffline(NodeName(3))
		s.takeOffline(NodeName(4))
		s.submitMasked("job", 1, publishing)
		s.ended("job", "finished")
		s.restart(NodeName(3), false, 0)
		s.restart(NodeName(4), false, 0)
		time.Sleep(10 * time.Second)
		s.wantNote("no fixed set contains node-04, node-05")
		s.trainOn(state.ActionRegroup, state.ActionContinue)
		job := s.ended("job", "finished")
		if got := s.evaluated(); !strings.HasSuffix(got, " 5:100 5:100") || len(job.Notes) > 0 {
			s.t.Errorf("after the cure: %s, %q", got, job.Notes)
		}
	})
}

func (s *shops) trainOn(actions ...string) {
	s.t.Helper()
	for _, action := range actions {
		req := &choirv1.ControlJobRequest{Name: "job", Action: action}
		if action == state.ActionContinue {
			req.Rounds = 1
		}
		_, err := s.Operator().ControlJob(s.t.Context(), req)
		s.must(err)
	}
}

// Two masked jobs start at the same time. If their fixed sets differed by one node, the sums would
// reveal that node's values.
func TestGuardConcurrentJobsFormTheSameSets(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 10, func(s *shops) {
		jobs := []string{"first", "second", "third"}
		for _, job := range jobs {
			s.submitMasked(job, 1, nil)
		}
		for _, job := range jobs {
			s.ended(job, "finished")
		}
		cohorts, sets := map[string][]string{}, map[string]bool{}
		for _, record := range s.records() {
			switch r := record.(type) {
			case *audit.RoundOpened:
				cohorts[r.Job] = r.Cohort
			case *audit.GroupsFixed:
				for _, members := range r.Members(cohorts[r.Job]) {
					if r.Whole {
						sets[strings.Join(members, " ")] = true
					}
				}
			}
		}
		if len(sets) != 3 {
			s.t.Errorf("ten nodes were summed in the sets %v, want three", sets)
		}
	})
}

// Two nodes have participated in an unmasked job. A fixed set of these two and the third node would
// expose the third node's values.
func TestGuardAMaskedJobSaysWhyItsNodesGetNoSet(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		s.StopNode(far)
		time.Sleep(time.Minute)
		s.submit("plain", 4, func(spec *choirv1.JobSpec) { noRelease(spec); spec.MinimumCohort = 2 })
		s.ended("plain", "finished")
		s.restart(far, false, 0)
		time.Sleep(10 * time.Second)
		s.submitMasked("job", 1, nil)
		if job := s.ended("job", "failed"); !strings.Contains(job.Reason,
			"3 that have sent none") {
			s.t.Errorf("the job failed with %q", job.Reason)
		}
	})
}

// A job inherits fixed sets of three nodes, but its thresholds require five.
func TestAJobWithHigherThresholdsWaitsForARegrouping(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 6, func(s *shops) {
		s.submitMasked("first", 1, nil)
		s.ended("first", "finished")
		s.submitMasked("job", 1, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
			a.Privacy.HideAmong, spec.MinimumCohort = 4, 5
		})
		s.untilReason(time.Minute, "require fixed sets of at least 5", "choir job regroup job")
		_, err := s.Operator().ControlJob(s.t.Context(),
			&choirv1.ControlJobRequest{Name: "job", Action: state.ActionRegroup})
		s.must(err)
		s.ended("job", "finished")
	})
}
