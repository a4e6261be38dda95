package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A recall order permanently withdraws a model. It applies to every release with the same model
// file. It also ends the jobs that train from the model's weights. An earlier model is then
// released to replace the recalled one.
//
// Nodes identify a model only by its file. If the same weights were also released under another
// model name, that copy is a different file. Removing the copy from the nodes requires a second
// recall order. However, the first order already prevents new jobs and releases from using the
// copy.

// Blobs returns the blob digest of each variant.
func (r Release) Blobs() (blobs [][32]byte) {
	for _, v := range r.Variants {
		blobs = append(blobs, v.Blob)
	}
	return blobs
}

// RecallOf returns the order that recalled one of the given model files or their weights, or nil if
// there is none.
func (s *State) RecallOf(blobs ...[32]byte) *audit.Order {
	return cmp.Or(s.Orders.Recalling("", 0, blobs...), s.recallOfCopy(blobs...))
}

// WhyRecalled describes a recall order. Apply stores the result in the state and the audit log, so
// the text must not be reworded.
func WhyRecalled(o *audit.Order) string {
	return fmt.Sprintf("%s recalled release %d of %s", o.By, o.Version, o.Model)
}

// checkRecall validates a recall order against the release that it names.
func (s *State) checkRecall(o *audit.Order) error {
	var of *audit.Released
	if r, ok := s.Release(o.Model, o.Version); ok {
		of = r.record()
	}
	err := s.Orders.CheckRecall(o, of, s.Restored.number())
	earlier := s.Orders.Recalling(o.Model, o.Version, o.Blobs...)
	// Before protocol version 4, recalling a release twice was an error. Keep that rule for a state
	// from such an old version, which is recognisable because s.Weights is empty.
	if err == nil && earlier != nil && len(s.Weights) == 0 {
		return fmt.Errorf("the release was already recalled by order %d", earlier.Number)
	}
	return err
}

// recall carries out a recall order that was just recorded. `oldest` is the lowest protocol version
// among the nodes.
func (t *transition) recall(o *audit.Order, oldest uint32) error {
	// `first` is the lowest version that this order recalls. Earlier releases cannot have been
	// trained from the recalled model, so one of them can replace it.
	first := uint64(0)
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
	return t.fallBack(o, first, oldest)
}

// recalledBy returns the number of the order that recalled a release, or 0 if it was not recalled.
func (s *State) recalledBy(model string, version uint64) uint64 {
	if r, ok := s.Release(model, version); ok && version > 0 {
		return r.Recalled
	}
	return 0
}

// fallBack makes nodes switch away from a recalled model. It publishes an earlier model again as a
// rollback, because nodes of every protocol version support rollbacks.
//
// Nodes with an older protocol version may be unable to read that earlier model. fallBack therefore
// first publishes an extra release that such nodes can read. Newer nodes skip the extra release,
// because its version number is lower than the rollback's.
func (t *transition) fallBack(o *audit.Order, before uint64, oldest uint32) error {
	next, ok := t.Newest(o.Model)
	moves := next.Recalled == o.Number || t.recalledBy(o.Model, next.Canary.After) == o.Number
	if moves {
		next, ok = t.replacement(o.Model, before, protocol.Current)
	}
	if !ok || !t.canRollBackTo(next) {
		return nil
	}
	for speaks := oldest; speaks < protocol.Of(next.Protocol); speaks++ {
		if old, ok := t.replacement(o.Model, before, speaks); ok && t.strandsNodes(o, speaks) {
			if err := t.republish(old); err != nil {
				return err
			}
			moves = true
		}
	}
	if !moves {
		return nil
	}
	return t.republish(next)
}

// replacement returns the newest release that can replace a recalled one. The release's version
// must be lower than `before`. The release must also be usable by nodes whose protocol version is
// `speaks`.
func (t *transition) replacement(model string, before uint64, speaks uint32) (Release, bool) {
	return t.newest(model, func(r Release) bool {
		return r.Version < before && protocol.Of(r.Protocol) <= speaks && t.canRollBackTo(r)
	})
}

// canRollBackTo reports whether release r can replace a recalled release. The result is false in
// these cases:
//
//   - r is deleted or is a canary.
//   - r has the same weights as a recalled release.
//   - The privacy officers' decisions forbid sending r to nodes.
func (t *transition) canRollBackTo(r Release) bool {
	return !r.Deleted && !r.IsCanary() && t.recallOfCopy(r.Blobs()...) == nil &&
		t.permitRelease(r) == nil
}

// strandsNodes reports whether a recall order leaves some nodes with no newer release to switch to.
// It considers the nodes whose protocol version is `speaks`. The result is true if the recalled
// release is the newest one that those nodes can use.
func (s *State) strandsNodes(o *audit.Order, speaks uint32) bool {
	last, _ := s.newest(o.Model, func(r Release) bool {
		return protocol.Of(r.Protocol) <= speaks &&
			(r.Recalled == o.Number || !r.Deleted && !r.IsCanary())
	})
	return last.Recalled == o.Number
}

func (t *transition) republish(r Release) error {
	r.Version, r.Index, r.From, r.By = t.nextRelease(r.Model), t.index, r.Version, ""
	r.Forced = false
	return t.addRelease(r)
}

// trainsFrom reports whether a job's next round would start from a recalled model. A model that the
// job has trained from the recalled one also counts.
//
// The result is normally false for an idle recurring job, because its next run starts from the
// release that is served at that time. After a failed run, however, the job may continue from its
// own model, so that model is checked.
func (s *State) trainsFrom(j *Job, o *audit.Order) bool {
	spec := j.MustSpec()
	switch {
	// Even an idle recurring job leaves its held model only for a served release.
	case j.Held > 0 && j.Served.IsZero() && s.recalledBy(spec.Model, j.Held) == o.Number:
		return true
	case j.Wakes > 0 && !j.Ending.Resumes && (!j.Ending.Interrupted || j.Release > 0):
		return false
	case o.Recalls("", 0, j.Model, j.Served, j.Best.Model), s.sharesWeights(o, j.Model):
		return true
	case j.Release == 0:
		// The error is ignored because the digest was validated when the job was submitted.
		first, _ := optionalDigest("start_model", spec.StartModel)
		return s.sharesWeights(o, first) ||
			s.recalledBy(spec.Start.GetModel(), spec.Start.GetVersion()) == o.Number
	}
	return spec.EveryMs == 0 && s.recalledBy(spec.Model, j.Release) == o.Number
}

// endRecalled permanently ends a job whose model derives from a recalled one. The reason is stored
// in the state and the audit log, so its text must not be reworded.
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
	j.Final, j.Shadow = why, (Shadow{})
	if !j.Ended() {
		t.end(j, JobFailed, reasons.Plain(why))
	}
	return nil
}

// endIfRecalled ends a job if its current model has been recalled. This can happen long after the
// recall, for example if training on the same data reproduces the same weights.
//
// endIfRecalled is called after a command has been applied to the job. If that command failed,
// `refused` holds its error, and endIfRecalled only returns that error.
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

// checkStart rejects a new job that starts from a recalled model.
func (s *State) checkStart(spec *choirv1.JobSpec, model Digest) error {
	blobs := [][32]byte{model}
	if r, ok := s.Release(spec.Start.GetModel(), spec.Start.GetVersion()); ok {
		blobs = append(blobs, r.Blobs()...)
	}
	if o := s.RecallOf(blobs...); o != nil {
		return fmt.Errorf("job %s: %w: %s, and a job cannot start from a recalled model",
			spec.Name, ErrState,
			WhyRecalled(o))
	}
	return nil
}

// Ends reports whether r ends the search for a release to send to a node. Coordinators search from
// the newest release to the oldest. The search ends at a recalled release that was meant for the
// node. Continuing would give the node an earlier model, which only an explicit rollback may do.
func (r Release) Ends(node string) bool {
	return r.Recalled > 0 && r.Withheld() == "" && r.Gets(node)
}
