package coordinator

import (
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// If a student cannot be distilled, its job ends with the reason, because a retry would fail too.
func TestDistillationThatFailsEndsTheJob(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("n1")
		spec := testJob(t, 1)
		// Operators can no longer submit such a job, but logs of earlier versions may contain one.
		spec.StudentRows = 0
		cmd := &choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: &choirv1.SubmitJob{Spec: spec,
			TimeMs: 1}}}
		if err := f.member("c1").proposer.Commit(f.asOperator(), cmd, nil); err != nil {
			t.Fatal(err)
		}
		f.statistics(nodes)
		nodes[0].answer("c1", nodes[0].poll("c1"), 1)
		s := f.wait("c1", "ended",
			func(s *state.State) bool { return s.Jobs["job"].State != state.JobRunning })
		if j := s.Jobs["job"]; j.State != state.JobFailed ||
			!strings.Contains(j.Reason, "distil model toy: cannot distil on 0 rows of 1 features") {
			t.Errorf("job is %v: %s", j.State, j.Reason)
		}
	})
}

// Coordinators publish an evaluation only if it sums over at least the minimum cohort of nodes with
// examples, here two of three nodes. The sum over two nodes is published. The evaluation of a
// single node is not stored anywhere, and no variant is released based on it.
func TestEvaluationOfOneNodeIsNotPublished(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("n1", "n2", "n3")
		spec := testJob(t, 2)
		spec.MinimumCohort = 2
		f.submit(spec)
		f.statistics(nodes)
		for round, seeing := range []int{2, 1, 1} { // two training rounds and the evaluation
			for i, n := range nodes {
				n.blind = i >= seeing
				n.answer("c1", n.poll("c1"), 1)
			}
			s := f.wait("c1", "closed",
				func(s *state.State) bool { return s.Jobs["job"].Closed(uint64(round)+1) != nil })
			r := s.Jobs["job"].Closed(uint64(round) + 1)
			for _, e := range r.Evaluation {
				published := e.Nodes == 2 && e.Examples == 4 && e.Loss > 0
				nothing := e.Nodes == 0 && e.Examples == 0 && e.Correct == 0 && e.Loss == 0 &&
					e.Positives == nil && e.Negatives == nil
				if r.Count != 3 || seeing == 2 && !published || seeing == 1 && !nothing {
					t.Errorf("round %d, %d nodes with examples of %d: %+v", r.Number, seeing, r.Count, e)
				}
			}
		}
		s := f.wait("c1", "finished",
			func(s *state.State) bool { return s.Jobs["job"].State == state.JobFinished })
		rel, _ := s.Release("toy", 1)
		if len(rel.Variants) != 4 {
			t.Fatalf("release %+v", rel)
		}
		for _, v := range rel.Variants {
			if v.Published || v.Reason != "fewer nodes have validation examples than the minimum cohort of 2" ||
				v.Evaluation.Examples != 0 {
				t.Errorf("variant %s: published %v, %s, %+v", v.Name, v.Published, v.Reason, v.Evaluation)
			}
		}
	})
}
