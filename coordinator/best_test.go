package coordinator

import (
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/eval"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/model"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// graded returns an evaluation of four examples. Its AUC is 1 if good is true, and 0.75 otherwise.
func graded(good bool) model.Evaluation {
	e := model.Evaluation{Examples: 4, Correct: 4, Loss: 4 << 20, Positives: make([]int64, eval.Bins),
		Negatives: make([]int64, eval.Bins)}
	e.Positives[600], e.Negatives[400] = 2, 2
	if !good {
		e.Positives[600], e.Positives[400] = 1, 1
		e.Correct = 3
	}
	return e
}

// The first round's model outperforms the second round's, both when it is first evaluated and in
// the final comparison. It is released, and the resulting audit log verifies.
func TestTheBestRoundIsReleased(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		node := f.enrol("a")[0]
		f.wait("c1", "protocol 2", func(s *state.State) bool { return s.Speaks() >= 2 })
		spec := testJob(t, 2)
		spec.Release = "best"
		f.submit(spec)
		for task := range 4 {
			got := node.poll("c1")
			p := node.payload(got, 1000)
			for i := range p.Evaluations {
				p.Evaluations[i] = graded(task == 2 || i >= len(jobspec.Variants(spec)))
			}
			if got.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE &&
				len(p.Evaluations) != 2*len(jobspec.Variants(spec)) {
				t.Fatalf("%d candidates", len(p.Evaluations))
			}
			node.deliver("c1", got, p)
		}
		s := f.wait("c1", "finished", func(s *state.State) bool { return s.Jobs["job"].Ended() })
		j := s.Jobs["job"]
		rel, _ := s.Made(j)
		if j.State != state.JobFinished || rel.Round != 1 || rel.Withheld() != "" ||
			rel.Variants[0].Blob != j.Closed(1).Next {
			t.Errorf("%s: %s, release of round %d, withheld %q", j.State, j.Reason, rel.Round,
				rel.Withheld())
		}
		if r := audit.Verify(f.bundle(), f.root.Fingerprint(), time.Now()); !r.OK {
			t.Errorf("audit: %+v", r.Checks)
		}
	})
}
