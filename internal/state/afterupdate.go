package state

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/capability"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// This file handles a recurring job whose settings have been changed (a job update). The new
// settings may be incompatible with the release that nodes serve. This mismatch ends when the job
// publishes a new release. It comes back if the new release is rolled back.
//
// While there is a mismatch, the leader converts a copy of the served release to the new settings,
// and each run starts from that copy. If no conversion is possible, the run starts from scratch. In
// both cases, the new model must outperform the served release. If the job's rows lack inputs of
// that release, the new model only has to pass the release gate.

// Updated describes the last change to a recurring job's settings that has taken effect.
type Updated struct {
	Over uint64 `json:",omitempty"` // version of the release that was served when the job was updated
	// NeedsPlan is true if the job's next run needs a non-empty run plan (review.Plan) because the
	// job was updated.
	NeedsPlan bool `json:",omitempty"`
	// Restarts is true if the job's next run collects new statistics; see Update.Restarts.
	Restarts bool `json:",omitempty"`
	// Extended is true if proposed values have been added for the next run.
	Extended bool `json:",omitempty"`
	// CatchUp is set if a change of the schema has discarded the job's model.
	CatchUp CatchUp `json:",omitzero"`
}

// OldSchema identifies a schema that a job update has replaced.
type OldSchema struct {
	Digest Digest
	Until  uint64 `json:",omitempty"` // version of the served release when the schema was replaced
}

func schemaDigest(spec *choirv1.JobSpec) Digest {
	return sha256.Sum256(slices.Concat(spec.SchemaBlob, spec.Schema))
}

// hadOtherSchema reports whether the job had a different schema when the given release was made.
func (j *Job) hadOtherSchema(version uint64) bool {
	for _, old := range j.OldSchemas {
		if version <= old.Until {
			return old.Digest != schemaDigest(j.MustSpec())
		}
	}
	return false
}

// leaveSpec discards the state that is valid only under the job's previous specification.
func (j *Job) leaveSpec(was, spec *choirv1.JobSpec, served Release) {
	j.Voids, j.Unevaluated, j.Steps = 0, false, nil
	j.restartFrom(j.Model)
	if old := schemaDigest(was); old != schemaDigest(spec) {
		// The last evaluation round counted rows under the old schema, so its results no longer
		// apply.
		j.Review = nil
		j.OldSchemas = append(slices.Clip(j.OldSchemas), OldSchema{old, served.Version})
	}
}

// dropModel discards the job's model, column statistics and record of its best round. It is called
// when a job update has made them unusable for further training. The model is kept if the updated
// specification still names a starting model.
func (j *Job) dropModel(spec *choirv1.JobSpec) {
	j.Statistics, j.Best = Digest{}, Best{}
	if len(spec.StartModel) == 0 {
		j.restartFrom(Digest{})
	}
}

// mayLeaveBaseline reports whether a job may train even though it cannot start from the served
// release r. This is allowed only if the job's settings have been updated. In addition, r must have
// been made by this job, or must have been the served release at the time of the job update.
func (j *Job) mayLeaveBaseline(r Release) bool {
	return j.Updated != nil && (r.Job == j.Name || r.Version == j.Updated.Over)
}

// replaceIncomparable handles a job update that makes the job's new models incomparable with the
// served release on the job's rows. The release gate alone then decides whether they replace it.
func (s *State) replaceIncomparable(j *Job, spec *choirv1.JobSpec, b *choirv1.Baseline) {
	r, ok := s.Baseline(spec)
	if !ok || j.Updated == nil || r.Version != j.Updated.Over || r.Version == j.Replaces ||
		s.whyUndecided(j, r) != nil {
		return
	}
	switch recalled := s.IsRecalled(r); {
	// Leave a job with an external trainer on hold. It cannot restart from scratch, because it has
	// no initial weights other than the recalled ones.
	case recalled && j.Declared().Family.Has(capability.Trainer):
	case recalled:
		j.Replaces, j.Statistics = r.Version, Digest{}
		j.restartFrom(Digest{})
	case r.Deleted || !b.GetComparable():
		j.Replaces = r.Version
	}
}

// IsRecalled reports whether a release was recalled, or is a copy of one that was.
func (s *State) IsRecalled(r Release) bool {
	return r.Recalled > 0 || s.recallOfCopy(r.Blobs()...) != nil
}

// startsWithoutBaseline reports whether the job was updated and its run cannot start from the
// served release.
func (j *Job) startsWithoutBaseline(b *choirv1.Baseline) bool {
	return j.Updated != nil && (len(b.GetStart()) == 0 || b.Version == j.Replaces)
}

// PrefersFromScratch reports whether a job that cannot start from the served release should train from
// scratch, rather than continue from its own last model. It always returns false for a private job.
// A private job has short runs, and training from scratch would spend privacy budget on new column
// statistics.
func (j *Job) PrefersFromScratch() bool { return j.MayRenew() && !j.Declared().Privacy.Protects() }

// planUpdated adjusts a run's plan for an updated job. It returns the reason if the job must be put
// on hold, and nil otherwise. The texts assigned to p.Why are stored in the state and the audit
// log, so they must not be reworded.
func (s *State) planUpdated(
	j *Job, spec *choirv1.JobSpec, b *choirv1.Baseline, p *review.Plan,
) *reasons.Reason {
	if j.Updated == nil {
		return nil
	}
	// A trainer's job keeps its weights, and therefore the statistics that they were trained with.
	continues := protocol.TrainerCode.In(s.Speaks()) && j.Declared().Family.Has(capability.Trainer)
	fromScratch := j.startsWithoutBaseline(b) && len(spec.Schema) > 0 && (j.Statistics.IsZero() ||
		b != nil && j.PrefersFromScratch() && !continues && !j.catchesUp(b.Version))
	switch {
	case fromScratch && !j.MayRenew() && (j.LastClosed() != nil || spec.Start != nil):
		return reasons.New(reasons.OnHold, reasons.New(reasons.NeedsStatistics, j.Name))
	case j.Updated.Restarts && j.MayRenew():
		p.FromScratch, p.Margin, p.Why = true, review.RenewMargin, "it was restarted"
	case fromScratch && !p.FromScratch:
		p.FromScratch, p.Why = true, "since its update it has no model to train on from"
	case j.Updated.NeedsPlan && *p == review.Plan{}:
		p.Why = "it was updated"
	}
	j.Updated = &Updated{Over: j.Updated.Over, CatchUp: j.Updated.CatchUp}
	return nil
}

// startWithoutBaseline starts a run of an updated job that cannot start from the served release.
// The run continues from the job's own last model, if there is one. It returns the action to record
// in the audit log. Other runs are started by chooseStart.
func (j *Job) startWithoutBaseline() string {
	j.Served, j.From, j.Onward = Digest{}, Digest{}, 0
	if j.Model.IsZero() {
		return actionRetrain
	}
	return actionRetrainUnreleased
}

// carriesOver reports whether an updated job starts its run from a converted copy of release r. The
// copy is converted to use the job's new settings, such as a larger number of recommended items.
func (j *Job) carriesOver(r Release, b *choirv1.Baseline) bool {
	return j.Updated != nil && j.Onward == 0 && len(b.Start) > 0 &&
		!bytes.Equal(b.Start, r.Variants[0].Blob[:])
}
