package coordinator

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A job retrains every day. A day lasts five minutes here, because test certificates expire after
// an hour. On even days the new model is no better than the served one, so it is not released, and
// the next day starts from the served model.
func TestServedModelStays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const day = 5 * time.Minute
		f := startFederation(t, 1)
		node := f.enrol("a")[0]
		f.wait("c1", "protocol 2", func(s *state.State) bool { return s.Speaks() >= 2 })
		spec := testJob(t, 1)
		spec.EveryMs, spec.EveryRounds = uint64(day/time.Millisecond), 1
		f.submit(spec)
		node.answer("c1", node.poll("c1"), 0)
		var served state.Digest
		for today := 1; today <= 7; today++ {
			train := node.poll("c1")
			if today > 1 && state.Digest(train.Model) != served {
				t.Errorf("day %d starts from %x, served is %v", today, train.Model, served)
			}
			node.answer("c1", train, int32(1000*today))
			measure := node.poll("c1")
			if measure.Kind != choirv1.RoundKind_ROUND_KIND_EVALUATE ||
				len(measure.Candidates) != len(jobspec.Variants(spec))+min(today-1, 1) {
				t.Fatalf("day %d: %v of %d candidates", today, measure.Kind, len(measure.Candidates))
			}
			p := node.payload(measure, 0)
			for i := range p.Evaluations {
				p.Evaluations[i] = graded((today%2 == 1) == (i < len(jobspec.Variants(spec))) || today == 4)
			}
			node.deliver("c1", measure, p)
			s := f.wait("c1", "rest",
				func(s *state.State) bool { return s.Jobs["job"].Shown() == state.JobResting })
			j := s.Jobs["job"]
			if want := (today + 1) / 2; len(s.Releases["toy"]) != want || j.Release != uint64(want) {
				t.Fatalf("day %d: %d releases, want %d: %s", today, len(s.Releases["toy"]), want, j.Reason)
			}
			served = s.Releases["toy"][j.Release-1].Variants[0].Blob
			if _, reason := s.Result(j); !strings.Contains(reason, "next run at ") ||
				strings.Contains(reason, "stays") != (today%2 == 0) {
				t.Errorf("day %d: %s", today, reason)
			}
			f.ahead.Add(int64(day))
			f.token(time.Hour) // a new log entry makes the leader check its clock immediately
		}
		if r := audit.Verify(f.bundle(), f.root.Fingerprint(), time.Now().Add(7*day)); !r.OK {
			t.Errorf("audit: %+v", r.Checks)
		}
	})
}

// With a public set the leader itself evaluates all three models: the last round's, the best
// round's and the served one.
func TestRestWithAPublicSet(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		defer f.enrol("a")[0].busy()()
		f.wait("c1", "protocol 2", func(s *state.State) bool { return s.Speaks() >= 2 })
		spec := testJob(t, 2)
		spec.EveryMs, spec.EveryRounds, spec.Release = 600e3, 2, "best"
		set := []byte("x,y\n0.1,false\n0.2,true\n0.6,false\n0.9,true\n")
		if _, err := f.operators().SubmitJob(f.ctx(),
			&choirv1.SubmitJobRequest{Spec: spec, Validation: set}); err != nil {
			t.Fatal(err)
		}
		for day := range uint64(3) {
			s := f.wait("c1", "rest", func(s *state.State) bool {
				j := s.Jobs["job"]
				return j != nil && (j.Ended() || j.Trained == 2*day+2 && j.Shown() == state.JobResting)
			})
			if j := s.Jobs["job"]; j.Ended() || j.Release == 0 {
				t.Fatalf("day %d: %s, %s", day, j.State, j.Reason)
			}
			f.ahead.Add(int64(10 * time.Minute))
		}
		if r := audit.Verify(f.bundle(), f.root.Fingerprint(), time.Now().Add(30*time.Minute)); !r.OK {
			t.Errorf("audit: %+v", r.Checks)
		}
	})
}

// A job that is waiting for its next run can be paused, resumed and stopped like a running job.
func TestRestingJobIsControlled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		defer f.enrol("a")[0].busy()()
		f.wait("c1", "protocol 2", func(s *state.State) bool { return s.Speaks() >= 2 })
		spec := testJob(t, 1)
		spec.EveryMs, spec.EveryRounds = 600e3, 2
		f.submit(spec)
		is := func(shown string) func(*state.State) bool {
			return func(s *state.State) bool {
				return s.Jobs["job"] != nil && s.Jobs["job"].Shown() == shown
			}
		}
		f.wait("c1", "rest", is(state.JobResting))
		for _, step := range []struct{ action, shown string }{
			{state.ActionPause, state.JobPaused}, {state.ActionResume, state.JobResting},
			{state.ActionStop, state.JobStopped},
			{state.ActionContinue, state.JobResting},
		} {
			if err := f.control("job", step.action, 0); err != nil {
				t.Fatal(err)
			}
			f.wait("c1", step.action, is(step.shown))
		}
		if err := f.control("job", "again", 0); err == nil {
			t.Error("a person had it train before its time")
		}
		f.ahead.Add(int64(10 * time.Minute))
		f.wait("c1", "two more rounds",
			func(s *state.State) bool { return s.Jobs["job"].Trained == 4 && is(state.JobResting)(s) })
	})
}
