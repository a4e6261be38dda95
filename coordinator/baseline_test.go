package coordinator

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A recurring job starts from the model being served and must outperform it, even if another job
// released that model.
func TestRecurringJobFollowsWhatIsServed(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const day = 4 * time.Minute
		f := startFederation(t, 1)
		node := f.enrol("a")[0]
		s := f.wait("c1", "protocol 3", func(s *state.State) bool { return s.Speaks() >= 3 })
		spec, step := testJob(t, 1), int32(0)
		// run completes a training round and an evaluation round. It returns the starting model and
		// the last candidate.
		run := func(wins bool, meanwhile func()) (start, rival state.Digest) {
			train := node.poll("c1")
			step += 1000
			node.answer("c1", train, step)
			measure := node.poll("c1")
			if meanwhile != nil {
				meanwhile()
			}
			p := node.payload(measure, 0)
			for i := range p.Evaluations {
				p.Evaluations[i] = graded(wins == (i < len(jobspec.Variants(spec))))
			}
			node.deliver("c1", measure, p)
			s = f.wait("c1", "the run's end", func(s *state.State) bool {
				j := s.Jobs[train.Job.Name]
				return j.Ended() || j.Wakes > 0
			})
			return state.Digest(train.Model), state.Digest(measure.Candidates[len(measure.Candidates)-1])
		}
		once := func(name string, change func(*choirv1.JobSpec)) {
			other := testJob(t, 1)
			other.Name = name
			change(other)
			f.submit(other)
			node.answer("c1", node.poll("c1"), 0)
			run(true, nil)
		}
		tomorrow := func() {
			f.ahead.Add(int64(day))
			f.token(time.Hour) // a new log entry makes the leader check its clock immediately
		}
		want := func(releases int, reason string) {
			t.Helper()
			s = f.wait("c1", reason,
				func(s *state.State) bool { return strings.Contains(s.Jobs["job"].Reason, reason) })
			if got := len(s.Releases["toy"]); got != releases {
				t.Fatalf("%d releases, want %d: %s", got, releases, s.Jobs["job"].Reason)
			}
		}
		rollBack := func() {
			if _, err := choirv1.NewRolloutsClient(f.connect(f.leader(), f.operator)).RollBack(f.ctx(),
				&choirv1.RollBackRequest{Model: "toy", Version: 1}); err != nil {
				t.Fatal(err)
			}
		}
		fromFirst := func(wins bool) {
			t.Helper()
			first := s.Releases["toy"][0].Variants[0].Blob
			if start, rival := run(wins, nil); start != first || rival != first {
				t.Fatalf("starts from %v and is compared with %v, want %v", start, rival, first)
			}
		}

		once("first", func(*choirv1.JobSpec) {})
		spec.EveryMs, spec.EveryRounds = uint64(day/time.Millisecond), 1
		f.submit(spec)
		fromFirst(false)
		want(1, "the release before stays")
		tomorrow()
		fromFirst(true)
		want(2, "")
		tomorrow()
		run(true, rollBack)
		want(3, "release 3 of toy came after this run began")
		tomorrow()
		fromFirst(false)
		want(3, "the release before stays")

		once("canary", func(o *choirv1.JobSpec) { o.CanaryPercent = 10 })
		tomorrow()
		want(4, "release 4 of toy is a canary")
		once("wider", func(o *choirv1.JobSpec) {
			o.Algorithm = bytes.Replace(o.Algorithm, []byte(`"hidden":[`), []byte(`"hidden":[7,`), 1)
		})
		tomorrow()
		want(5, "release 5 of toy has another architecture")
		once("renamed", func(o *choirv1.JobSpec) {
			o.Schema = bytes.Replace(o.Schema, []byte(`"x"`), []byte(`"z"`), 1)
		})
		tomorrow()
		want(6, "release 6 of toy has another schema")
		rollBack()
		tomorrow()
		fromFirst(true)
		want(8, "")
		if r := audit.Verify(f.bundle(), f.root.Fingerprint(), time.Now().Add(7*day)); !r.OK {
			t.Errorf("audit: %+v", r.Checks)
		}
	})
}
