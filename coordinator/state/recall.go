package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A recall takes a model out of use for good. It reaches every release with that model, ends the
// jobs that train from it, and releases an earlier model in its place.

// Blobs returns the blob of each variant.
func (r Release) Blobs() (blobs [][32]byte) {
	for _, v := range r.Variants {
		blobs = append(blobs, v.Blob)
	}
	return blobs
}

// RecallOf returns the order that recalled a model file, nil if none did.
func (s *State) RecallOf(blobs ...[32]byte) *audit.Order { return s.Orders.Recalling("", 0, blobs...) }

// WhyRecalled names a recall for people.
func WhyRecalled(o *audit.Order) string {
	return fmt.Sprintf("%s recalled release %d of %s", o.By, o.Version, o.Model)
}

// checkRecall checks a recall against the release that it names.
func (s *State) checkRecall(o *audit.Order) error {
	var of *audit.Released
	if r, ok := s.Release(o.Model, o.Version); ok {
		of = r.record()
	}
	return s.Orders.CheckRecall(o, of, s.Restored.number())
}

// recall carries out a recall that was just recorded.
func (t *transition) recall(o *audit.Order) error {
	newest, _ := t.Newest(o.Model)
	first := uint64(0) // all that descends from the model comes after this release
	for _, r := range t.Releases[o.Model] {
		if r.Recalled == 0 && o.Recalls(r.Model, r.Version, r.Blobs()...) {
			r.Recalled, r.Deleted, first = o.Number, true, cmp.Or(first, r.Version)
			t.replaceRelease(r)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(t.Jobs)) {
		if j := t.Jobs[name]; j.Final == "" && t.trainsFrom(j, o) {
			if err := t.endRecalled(name, o); err != nil {
				return err
			}
		}
	}
	for _, served := range []uint64{newest.Version, newest.Canary.After} {
		if t.recalledBy(o.Model, served) == o.Number {
			return t.fallBack(o.Model, first)
		}
	}
	return nil
}

// recalledBy returns the number of the order that recalled a release, 0 if none did.
func (s *State) recalledBy(model string, version uint64) uint64 {
	if r, ok := s.Release(model, version); ok && version > 0 {
		return r.Recalled
	}
	return 0
}

// fallBack releases again the newest release before a recalled one that all nodes had, that still
// has its files, and that officers allow. Nodes of every protocol version take a rollback.
func (t *transition) fallBack(model string, before uint64) error {
	old, ok := t.newest(model, func(r Release) bool {
		return r.Version < before && !r.Deleted && !r.IsCanary() && t.permitRelease(r) == nil
	})
	if !ok {
		return nil
	}
	again := old
	again.Version, again.Index, again.From, again.By = t.nextRelease(model), t.index, old.Version, ""
	return t.addRelease(again)
}

// trainsFrom reports whether a job's next round would use a recalled model, or one trained from it
// since the job's last release. A resting job does not: it goes on from the served release.
func (s *State) trainsFrom(j *Job, o *audit.Order) bool {
	spec := j.MustSpec()
	switch {
	case j.Wakes > 0:
		return false
	case o.Recalls("", 0, j.Model, j.Served, j.Best.Model):
		return true
	case j.Release == 0:
		return s.recalledBy(spec.Start.GetModel(), spec.Start.GetVersion()) == o.Number
	}
	return spec.EveryMs == 0 && s.recalledBy(spec.Model, j.Release) == o.Number
}

// endRecalled ends a job for good.
func (t *transition) endRecalled(name string, o *audit.Order) error {
	why := WhyRecalled(o) + ", which this job's model comes from; submit a new job"
	if r := t.Jobs[name].Active(); r != nil {
		err := t.abandonRound(&choirv1.AbandonRound{Key: r.Key(name), Term: r.Term, Reason: why})
		if err != nil {
			return err
		}
	}
	j, err := t.editJob(name)
	if err != nil {
		return err
	}
	if j.Final, j.Shadow = why, (Shadow{}); !j.Ended() {
		t.end(j, JobFailed, why)
	}
	return nil
}

// endIfRecalled ends a job that has come to a recalled model again, as by the same updates.
// It follows a command about the job, and passes on its refusal.
func (t *transition) endIfRecalled(name string, refused error) error {
	j := t.Jobs[name]
	if refused != nil || j.Ended() || j.Wakes > 0 {
		return refused
	}
	if o := t.RecallOf(j.Model); o != nil {
		return t.endRecalled(name, o)
	}
	return nil
}

// checkStart refuses a new job that starts from a recalled model.
func (s *State) checkStart(spec *choirv1.JobSpec, model Digest) error {
	blobs := [][32]byte{model}
	if r, ok := s.Release(spec.Start.GetModel(), spec.Start.GetVersion()); ok {
		blobs = append(blobs, r.Blobs()...)
	}
	if o := s.RecallOf(blobs...); o != nil {
		return fmt.Errorf("job %s: %w: %s, and the job starts from that model", spec.Name, ErrState,
			WhyRecalled(o))
	}
	return nil
}

// Ends reports whether the release was meant for a node and is recalled. The node then gets no
// earlier release.
func (r Release) Ends(node string) bool { return r.Recalled > 0 && r.Withheld() == "" && r.Gets(node) }
