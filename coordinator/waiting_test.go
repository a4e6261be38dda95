package coordinator

import (
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// A job with too few nodes waits and reports why, both in its status and, when the reason changes,
// to watchers.
func TestQueuedJobSaysWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		n := f.enrol("a", "b")[0]
		spec := testJob(t, 1)
		spec.MinimumCohort = 50
		f.submit(spec)
		elsewhere := testJob(t, 1)
		elsewhere.Name, elsewhere.Where = "elsewhere",
			[]*choirv1.LabelMatch{{Label: "region", Values: []string{"7", "8"}}}
		f.submit(elsewhere)
		watch, err := f.operators().WatchJob(f.ctx(), &choirv1.GetJobRequest{Name: "job"})
		if err != nil {
			t.Fatal(err)
		}
		const none = "waits for nodes: 0 of the 2 eligible nodes are present; " +
			"the minimum cohort is 50; offline: a, b"
		if j, err := watch.Recv(); err != nil || j.State != state.JobQueued || j.Reason != none {
			t.Errorf("watched: %v, %v", j, err)
		}
		n.look("c1")
		const one = "waits for nodes: 1 of the 2 eligible nodes are present; " +
			"the minimum cohort is 50; offline: b"
		if j, err := watch.Recv(); err != nil || j.Reason != one {
			t.Errorf("watched: %v, %v", j, err)
		}
		if j, err := f.operators().GetJob(f.ctx(), &choirv1.GetJobRequest{Name: "job"}); err != nil ||
			j.Reason != one {
			t.Errorf("shown: %v, %v", j, err)
		}
		list, err := f.operators().ListJobs(f.ctx(), &choirv1.ListJobsRequest{})
		if err != nil || len(list.Jobs) != 2 ||
			list.Jobs[0].Reason != "waits for nodes: 0 of the 0 eligible nodes (region in [7, "+
				"8]) are present; the minimum cohort is 1" || list.Jobs[1].Reason != one {
			t.Errorf("listed: %v, %v", list, err)
		}
	})
}

// A job reports in its status that another job has reserved its nodes' budget. When the reservation
// ends, the job continues or fails.
func TestJobWaitsForReservedBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("a", "b")
		first, second := testJob(t, 1), testJob(t, 1)
		first.BudgetRounds, first.MinimumCohort = 1, 2
		second.Name, second.BudgetRounds, second.MinimumCohort = "second", 1, 2
		f.submit(first)
		f.statistics(nodes)
		tasks := f.tasks(nodes)
		f.submit(second)
		f.statistics(nodes) // for the second job, while the first one is training
		shown := func() *choirv1.JobStatus {
			j, err := f.operators().GetJob(f.ctx(), &choirv1.GetJobRequest{Name: "second"})
			if err != nil {
				t.Fatal(err)
			}
			return j
		}
		const want = "waits for privacy budget: 2 of the 2 eligible nodes are present; nodes with " +
			"budget left: 0; nodes with budget reserved by rounds of job: 2; the minimum cohort is 2"
		f.eventually("it says what it waits for", func() bool { return shown().Reason == want })
		for i, n := range nodes {
			n.answer("c1", tasks[i], 1)
		}
		f.eventually("the budget is spent, and it fails",
			func() bool { return strings.Contains(shown().Reason, "0 of 2 nodes have budget left") })
	})
}

// The reasons for which nodes declined a task, at any coordinator, appear in the reasons of the
// abandoned round and the failed job. Each reason appears once, with only printable characters.
func TestAbandonedRoundTellsWhyNodesDeclined(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		nodes := f.enrol("a", "b", "c")
		spec := testJob(t, 1)
		spec.MaxAttempts, spec.DurationMs = 1, 4000
		f.submit(spec)
		leader := f.leader()
		other := "c1"
		if leader == other {
			other = "c2"
		}
		long := "its disk\n\x00says " + strings.Repeat("no", 200)
		tasks := f.tasks(nodes)
		for i, reason := range []string{"its data are not of this schema toy",
			"its data are not of this schema toy", long} {
			task := tasks[i]
			_, err := nodes[i].at([]string{leader, other, other}[i]).Poll(f.ctx(), &choirv1.PollRequest{
				Roster: 1, Done: task.Key, Declined: []*choirv1.Decline{{Key: task.Key, Reason: reason},
					{Key: &choirv1.RoundKey{Job: "nothing"}}},
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		s := f.wait(leader, "the job fails", func(s *state.State) bool { return s.Jobs["job"].Ended() })
		want := "0 of 3 updates, but the minimum cohort is 1; a, b declined: " +
			"its data are not of this schema toy; c declined: its disksays nono"
		if got := s.Jobs["job"].Reason; !strings.Contains(got, want) || len(got) > 500 {
			t.Errorf("the job failed with %q, want %q in it", got, want)
		}
		for _, c := range []string{leader, other} {
			m := f.member(c)
			f.wait(c, "the job fails", func(s *state.State) bool { return s.Jobs["job"].Ended() })
			key := &choirv1.RoundKey{Job: "job"}
			m.presence.Declines.Note(m.replica.State(), "a", []*choirv1.Decline{{Key: key}})
			if len(m.presence.Declines.Nodes(attempt.Of(key))) > 0 {
				t.Errorf("%s remembers what nodes said of a job that has ended", c)
			}
		}
	})
}
