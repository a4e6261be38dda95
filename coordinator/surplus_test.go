package coordinator

import (
	"encoding/json"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// A job runs each night with a version 5 node, and is later told to keep three releases. Another
// node stays on release 2.
func TestNightlyRunsKeepFewReleases(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const runs = 8
		f := newFederation(t, inMemory(t))
		f.extraLife = 400 * 24 * time.Hour
		f.found(1).agreed()
		f.operator = f.certify(seal.RoleOperator, "operator")
		node := f.enrol("a")[0]
		spec := testJob(t, 1)
		spec.EveryMs, spec.EveryRounds, spec.KeepModels = 24*3600e3, 1, 1
		submit := func(req *choirv1.SubmitJobRequest, keep uint32) {
			req.Routine = &choirv1.JobRoutine{At: "03:30 +01:00", KeepReleases: keep}
			if _, err := f.operators().SubmitJob(f.ctx(), req); err != nil {
				t.Fatal(err)
			}
		}
		submit(&choirv1.SubmitJobRequest{Spec: spec}, 0)
		node.answer("c1", node.poll("c1"), 0)
		for run := 1; run <= runs; run++ {
			task := node.poll("c1")
			for ; task.Kind != choirv1.RoundKind_ROUND_KIND_EVALUATE; task = node.poll("c1") {
				node.answer("c1", task, int32(1000*run))
			}
			p := node.payload(task, 0)
			for i := range p.Evaluations {
				p.Evaluations[i] = graded(i < len(jobspec.Variants(spec)))
			}
			node.deliver("c1", task, p)
			f.wait("c1", "a release", func(s *state.State) bool { return len(s.Releases["toy"]) == run })
			next := time.UnixMilli(f.jobStatus("job").NextRunMs).UTC()
			if next.Format(time.TimeOnly) != "02:30:00" {
				t.Fatalf("after run %d, the next is at %v", run, next)
			}
			if run < runs {
				stopped := f.kill("c1")
				time.Sleep(time.Until(next))
				f.restart(stopped)
				f.leader()
				node.cred = f.recertify(node.cred, "a", time.Now())
			}
		}
		_, err := f.enrol("b")[0].at("c1").Poll(f.ctx(),
			&choirv1.PollRequest{Roster: 1, Report: toyReport(2, 0, "")})
		if err != nil {
			t.Fatal(err)
		}
		m := f.member("c1")
		onDisk := func() (versions []uint64) {
			time.Sleep(2 * surplusInterval)
			s, bytes := m.replica.State(), int64(0)
			for _, r := range s.Releases["toy"] {
				if m.blobs.Has(r.Variants[0].Blob) {
					versions = append(versions, r.Version)
				}
			}
			err := m.blobs.Each(func(id state.Digest, _ time.Time) error {
				if file, err := os.Stat(m.blobs.Path(id)); err == nil {
					bytes += file.Size()
				}
				return nil
			})
			records, _ := json.Marshal([]any{s.Releases, s.Weights})
			t.Logf("bytes of blobs: %d (error %v); of release records: %d", bytes, err, len(records))
			return versions
		}
		if got := onDisk(); len(got) != runs {
			t.Errorf("without a limit, releases %v are on disk", got)
		}
		submit(&choirv1.SubmitJobRequest{Update: spec}, 3)
		if got := onDisk(); !slices.Equal(got, []uint64{2, runs - 2, runs - 1, runs}) {
			t.Errorf("releases %v are on disk", got)
		}
		if m.replica.State().Jobs["job"].Update != nil {
			t.Error("the limit left an update pending")
		}
		learnt, err := choirv1.NewLineageClient(f.connect("c1", node.cred)).Learnt(f.ctx(),
			&choirv1.LearntRequest{})
		if len(learnt.GetReleases()) != runs {
			t.Errorf("the node's lineage has %d releases; error %v", len(learnt.GetReleases()), err)
		}
		f.backup()
		if r := audit.Verify(f.bundle(), f.root.Fingerprint(), m.deps.Now()); !r.OK {
			t.Errorf("audit: %+v", r.Checks)
		}
	})
}
