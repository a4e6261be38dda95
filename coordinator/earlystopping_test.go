package coordinator

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/protocol"
	"choir.example/internal/state"
)

// busy makes a node complete every task until stop is called.
func (n *testNode) busy() (stop func()) {
	ctx, cancel := context.WithCancel(n.f.t.Context())
	worked := make(chan struct{})
	go func() {
		defer close(worked)
		n.work("c1", func() bool { return ctx.Err() != nil })
	}()
	return func() { cancel(); <-worked }
}

// The nodes report the same metrics for every model, so no round improves on the first. The second
// round's model is evaluated in the third round, so training stops there and releases the third
// round's model.
func TestTrainingEndsEarly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		spec := testJob(t, 1000)
		spec.Patience = 1
		defer f.enrol("a")[0].busy()()
		f.wait("c1", "protocol 2", func(s *state.State) bool { return s.Speaks() >= 2 })
		f.submit(spec)
		s := f.wait("c1", "finished",
			func(s *state.State) bool { return s.Jobs["job"] != nil && s.Jobs["job"].Ended() })
		j := s.Jobs["job"]
		if rel, ok := s.Made(j); !ok || j.State != state.JobFinished || j.Trained != 3 ||
			rel.Round != 3 ||
			rel.Withheld() != "" {
			t.Errorf("%s after round %d: %s; release %+v", j.State, j.Trained, j.Reason, rel)
		}
		if err := f.control("job", state.ActionContinue, 1); err != nil {
			t.Fatal(err)
		}
		f.wait("c1", "one more round after the evaluation", func(s *state.State) bool {
			return s.Jobs["job"].Release == 2 && s.Jobs["job"].Trained == 5
		})
	})
}

// With min_gain, a job trains for at least twice its patience, also after it is continued. It ends
// with a release when budget_rounds is exhausted.
func TestTrainingEndsWithoutGain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		spec := testJob(t, 1000)
		spec.Patience, spec.MinGainPpm, spec.BudgetRounds, spec.Protocol = 1, 1000, 7, protocol.V3
		n := f.enrol("a")[0]
		n.speaks = protocol.Floor
		defer n.busy()()
		f.agreed()
		f.submit(spec)
		for i, want := range []string{"round 3 because the last 1 rounds did not improve the model",
			"round 7 because the last 1 rounds", "round 9 because too few nodes have budget_rounds left"} {
			if i > 0 {
				if err := f.control("job", state.ActionContinue, 100); err != nil {
					t.Fatal(err)
				}
			}
			f.wait("c1", "a release", func(s *state.State) bool { return len(s.Releases["toy"]) == i+1 })
			if notes := f.jobStatus("job").Notes; len(notes) != 1 || !strings.Contains(notes[0], want) {
				t.Fatalf("notes %q, want %q", notes, want)
			}
		}
	})
}
