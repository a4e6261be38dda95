package state

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/capability"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// After an update the served release may not fit the job. That holds for every run until one is
// released, and again after a rollback. Such a run starts from the release as the leader has
// carried it over, or else anew. It must beat the release all the same, unless the two cannot be
// compared.

// Updated is what a job remembers of its last update.
type Updated struct {
	Over      uint64 `json:",omitempty"` // version of the release that was served then
	NeedsPlan bool   `json:",omitempty"` // the next run must not have the zero plan
}

// OldSchema is a schema that an update has replaced.
type OldSchema struct {
	Digest Digest
	Until  uint64 `json:",omitempty"` // version of the release that was served then
}

func schemaDigest(spec *choirv1.JobSpec) Digest {
	return sha256.Sum256(slices.Concat(spec.SchemaBlob, spec.Schema))
}

// hadOtherSchema reports whether the job's schema was not its present one when a release was made.
func (j *Job) hadOtherSchema(version uint64) bool {
	for _, old := range j.OldSchemas {
		if version <= old.Until {
			return old.Digest != schemaDigest(j.MustSpec())
		}
	}
	return false
}

// dropModel forgets a model and statistics that the job cannot train on from. It keeps weights
// that the job was given, if its specification still names them.
func (j *Job) dropModel(spec *choirv1.JobSpec) {
	j.Statistics, j.Best = Digest{}, Best{}
	if len(spec.StartModel) == 0 {
		j.restartFrom(Digest{})
	}
}

// mayLeaveBaseline reports whether an update lets the job train although it cannot start from a
// release.
func (j *Job) mayLeaveBaseline(r Release) bool {
	return j.Updated != nil && (r.Job == j.Name || r.Version == j.Updated.Over)
}

// replaceIncomparable lets a job replace the release that was served at its update, if the two
// cannot be compared. Whoever updated the job was told so.
func (s *State) replaceIncomparable(j *Job, spec *choirv1.JobSpec, b *choirv1.Baseline) {
	r, ok := s.Baseline(spec)
	if !ok || j.Updated == nil || r.Version != j.Updated.Over || r.Version == j.Replaces ||
		s.whyUndecided(j, r) != nil {
		return
	}
	switch recalled := s.IsRecalled(r); {
	case recalled && j.Declared().Family.Has(capability.Trainer): // it has no other weights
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

// startsWithoutBaseline reports whether an updated job's run cannot start from the served release.
func (j *Job) startsWithoutBaseline(b *choirv1.Baseline) bool {
	return j.Updated != nil && (len(b.GetStart()) == 0 || b.Version == j.Replaces)
}

// PrefersAnew reports whether a job that cannot start from the served release trains anew although
// its own last model fits. A private job goes on from that model: its runs are short, and it would
// pay for the statistics.
func (j *Job) PrefersAnew() bool { return j.MayRenew() && !j.Declared().Privacy.Protects() }

// planUpdated makes a plan fit an updated job. It says why the job is on hold, if it is.
func (j *Job) planUpdated(
	spec *choirv1.JobSpec, b *choirv1.Baseline, p *review.Plan,
) *reasons.Reason {
	if j.Updated == nil {
		return nil
	}
	fromScratch := j.startsWithoutBaseline(b) && len(spec.Schema) > 0 &&
		(j.Statistics.IsZero() || b != nil && j.PrefersAnew())
	switch {
	case fromScratch && !j.MayRenew() && (j.lastClosed() != nil || spec.Start != nil):
		return reasons.New(reasons.OnHold, reasons.New(reasons.NeedsStatistics, j.Name))
	case fromScratch && !p.Anew:
		p.Anew, p.Why = true, "since its update it has no model to train on from"
	case j.Updated.NeedsPlan && *p == review.Plan{}:
		p.Why = "it was updated"
	}
	j.Updated = &Updated{Over: j.Updated.Over}
	return nil
}

// startWithoutBaseline is chooseStart for a run that startsWithoutBaseline. It keeps the job's own
// model.
func (j *Job) startWithoutBaseline() string {
	j.Served, j.From, j.Onward = Digest{}, Digest{}, 0
	if j.Model.IsZero() {
		return actionRetrain
	}
	return actionRetrainUnreleased
}

// carriesOver reports whether an updated job starts from its own release in another form, as with
// more items or another threshold.
func (j *Job) carriesOver(r Release, b *choirv1.Baseline) bool {
	return j.Updated != nil && j.Onward == 0 && len(b.Start) > 0 &&
		!bytes.Equal(b.Start, r.Variants[0].Blob[:])
}
