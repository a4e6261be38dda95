package coordinator

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Models and batches of past rounds are deleted, blobs that may still be requested are kept, and
// the job continues.
func TestPastBlobsAreDeleted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.agreed()
		nodes := f.enrol("a", "b")
		spec := testJob(t, 4)
		spec.KeepModels = 1
		f.submit(spec)
		f.statistics(nodes)
		train := func(rounds int) {
			for range rounds {
				for i, task := range f.tasks(nodes) {
					nodes[i].answer("c1", task, 1)
				}
			}
		}
		train(3)
		f.round("c1", 3, state.PhaseClosed)
		m := f.member("c1")
		count := func() (n int) {
			if err := m.blobs.Each(func(state.Digest, time.Time) error { n++; return nil }); err != nil {
				t.Fatal(err)
			}
			return n
		}
		sweep := func(after time.Duration) {
			if _, err := m.blobKeeper.sweepBlobs(time.Now().Add(after)); err != nil {
				t.Fatal(err)
			}
		}
		before := count()
		sweep(0)
		if now := count(); now != before {
			t.Errorf("%d of %d blobs are left at once, before anybody could name them again", now, before)
		}
		s := m.replica.State()
		j := s.Jobs["job"]
		first, err := m.blobs.ReadLocal(j.Closed(1).Next)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(obsoleteBlobGrace + time.Second)
		sweep(0)
		for number, want := range map[uint64]bool{1: false, 2: false, 3: true} {
			if has := m.blobs.Has(j.Closed(number).Next); has != want {
				t.Errorf("the model of round %d is there: %v, want %v", number, has, want)
			}
		}
		for _, id := range liveBlobs(s) {
			if !m.blobs.Has(id) {
				t.Errorf("live blob %v is gone", id)
			}
		}
		if now := count(); now >= before {
			t.Errorf("%d blobs, there were %d", now, before)
		}
		again, err := m.blobs.Put(first)
		sweep(100 * 365 * 24 * time.Hour)
		if err != nil || !m.blobs.Has(again) {
			t.Errorf("a model that was just made again is gone after the clock jumped; error %v", err)
		}
		deleted := slices.IndexFunc(f.jobStatus("job").Rounds,
			func(r *choirv1.RoundStatus) bool { return r.Deleted })
		if deleted != 1 { // the first round after the statistics round
			t.Errorf("round %d is said to be the first without a model", deleted)
		}
		train(2) // the last training round and the evaluation
		f.wait("c1", "finished",
			func(s *state.State) bool { return s.Jobs["job"].State == state.JobFinished })
	})
}

func TestADeletedJobsModelsAreDeletedSoon(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.agreed()
		nodes := f.enrol("a", "b")
		spec := testJob(t, 2)
		spec.KeepModels = 8
		spec.Publish = jobspec.PublishNone
		f.submit(spec)
		f.statistics(nodes)
		for range 2 {
			for i, task := range f.tasks(nodes) {
				nodes[i].answer("c1", task, 1)
			}
		}
		f.wait("c1", "finished", func(s *state.State) bool { return s.Jobs["job"].Ended() })
		time.Sleep(2 * obsoleteBlobGrace)
		m := f.member("c1")
		models := m.replica.State().Jobs["job"].Models()
		if len(models) < 2 || !m.blobs.Has(models[len(models)-1]) {
			t.Fatalf("the job has not kept its models: %v", models)
		}
		upkeep := choirv1.NewUpkeepClient(f.connect("c1", f.operator))
		_, err := upkeep.DeleteJob(f.ctx(), &choirv1.DeleteJobRequest{Name: "job"})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * obsoleteBlobGrace)
		if slices.ContainsFunc(models, func(id state.Digest) bool { return m.blobs.Has(id) }) {
			t.Error("a model is still there")
		}
	})
}

// A job that predates retention settings keeps all its models until a retention is set.
func TestOldJobsKeepTheirModels(t *testing.T) {
	s := state.New()
	s.Jobs["old"] = &state.Job{Name: "old", State: state.JobFinished}
	if _, legacyJob := neededBlobs(s); legacyJob != "old" {
		t.Errorf("job %q keeps everything", legacyJob)
	}
	s.Jobs["old"].Keep = 8
	if _, legacyJob := neededBlobs(s); legacyJob != "" {
		t.Errorf("job %s still keeps everything", legacyJob)
	}
}

// A release created by a rollback shares its files with the earlier release. The files are kept
// when the earlier release is deleted.
func TestFilesOfARolledBackReleaseStay(t *testing.T) {
	s, id := state.New(), state.Digest{1}
	variants := []state.Variant{{Name: state.VariantFloat32, Blob: id, Published: true}}
	s.Releases["toy"] = []state.Release{
		{Model: "toy", Version: 1, Deleted: true, Variants: variants},
		{Model: "toy", Version: 2, From: 1, Variants: variants},
	}
	if needed, _ := neededBlobs(s); !needed[id] {
		t.Error("release 2 lost its files")
	}
	s.Releases["toy"][1].Deleted = true
	if needed, _ := neededBlobs(s); needed[id] {
		t.Error("files that no release needs are kept")
	}
}

// The blobs that an idle job needs to continue are kept and included in backups, but a backup does
// not fail if they are missing.
func TestIdleJobKeepsItsBlobs(t *testing.T) {
	set, variant := state.Digest{1}, state.Digest{2}
	spec, _ := proto.Marshal(&choirv1.JobSpec{Validation: set[:]})
	for _, how := range []string{state.JobRunning, state.JobPaused, state.JobStopped} {
		s := state.New()
		s.Jobs["job"] = &state.Job{Spec: spec, State: how, Keep: 1,
			Rounds: []*state.Round{{Phase: state.PhaseClosed, Candidates: []state.Digest{variant}}}}
		needed, _ := neededBlobs(s)
		if must, may := backupBlobs(s), keptModels(s); !needed[set] || !needed[variant] ||
			slices.Contains(must, variant) || len(must)+len(may) != 2 {
			t.Errorf("%s: keeps %v; a backup has %v and %v", how, needed, must, may)
		}
	}
}

// Every later release of a text label is compared with the job's initial model.
func TestTheUntunedModelIsKept(t *testing.T) {
	start := state.Digest{1}
	for kind, want := range map[string]bool{"text": true, "boolean": false} {
		spec, err := proto.Marshal(&choirv1.JobSpec{StartModel: start[:],
			Schema: []byte(`{"label":"y","columns":[{"name":"y","kind":"` + kind + `"}]}`)})
		if err != nil {
			t.Fatal(err)
		}
		s := &state.State{}
		s.Jobs = map[string]*state.Job{"job": {Spec: spec, Keep: 1}}
		needed, _ := neededBlobs(s)
		if needed[start] != want || slices.Contains(backupBlobs(s), start) != want {
			t.Errorf("label of kind %s: kept %t, want %t", kind, needed[start], want)
		}
	}
}
