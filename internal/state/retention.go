package state

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// ActionKeep is the ControlJob action that changes how many models from past rounds a job keeps.
const ActionKeep = "keep"

// modelsToKeep returns the number of past models that a new job keeps. Before protocol version 2 it
// returns 0, which means that the job keeps all models until an operator sets a limit.
func (t *transition) modelsToKeep(spec *choirv1.JobSpec) uint32 {
	if !protocol.Retention.In(t.Speaks()) {
		return 0
	}
	return cmp.Or(spec.KeepModels, jobspec.DefaultKeepModels)
}

// setKeep changes how many past models a job keeps. A larger number does not bring deleted models
// back.
func (t *transition) setKeep(j *Job, c *choirv1.ControlJob) error {
	if c.KeepModels < 1 || c.KeepModels > 1e6 {
		return fmt.Errorf("%w: job %s cannot keep %d models; expected 1 to 1000000",
			ErrFormat, j.Name, c.KeepModels)
	}
	// Log the change only if the command names the person who made it. Commands from older versions
	// of choir name nobody, and must replay without this record.
	if t.by.person != nil && j.Keep != c.KeepModels {
		t.record(&audit.JobControlled{Job: j.Name, Action: ActionKeep, Spec: sha256.Sum256(j.Spec)})
	}
	j.Keep = c.KeepModels
	return nil
}

// Kept returns the closed training rounds whose models the job keeps, newest first.
func (j *Job) Kept() (rounds []*Round) {
	for _, r := range slices.Backward(j.Rounds) {
		if r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && r.Phase == PhaseClosed {
			if rounds = append(rounds, r); j.Keep > 0 && len(rounds) == int(j.Keep) {
				break
			}
		}
	}
	return rounds
}

// Models returns the model files that the job keeps: its current model, its best model, and the
// models of the rounds that Kept returns.
func (j *Job) Models() []Digest {
	ids := []Digest{j.Model, j.Best.Model}
	for _, r := range j.Kept() {
		ids = append(ids, r.Next)
	}
	return slices.DeleteFunc(ids, Digest.IsZero)
}

// deleteJob deletes a job that has ended. Its name cannot be reused, because nodes record by job
// name which rounds they have completed.
func (t *transition) deleteJob(c *choirv1.DeleteJob) error {
	j, ok := t.Jobs[c.Job]
	if !ok {
		return fmt.Errorf("job %q does not exist", c.Job)
	}
	if !j.Ended() || j.Active() != nil {
		return j.stateError("delete")
	}
	t.Jobs, t.Deleted = maps.Clone(t.Jobs), put(t.Deleted, j.Name, true)
	delete(t.Jobs, j.Name)
	if protocol.FixedSets.In(t.Speaks()) && !j.Declared().Guarded() {
		// The job is neither masked nor private. These protections cannot be turned off, so the job
		// never had them. Record this in its releases, so that nodes may still report metrics for
		// those releases after the job is deleted.
		t.editReleasesOf(j, func(r *Release) { r.WasPlain = true })
	}
	if protocol.PrivateLineage.In(t.Speaks()) && t.AvoidsPlain(j.MustSpec()) {
		t.editReleasesOf(j, func(r *Release) { r.WasPrivate = true })
	}
	t.recordDate(c.TimeMs)
	t.record(&audit.JobControlled{Job: j.Name, Action: "delete", Spec: sha256.Sum256(j.Spec)})
	return nil
}

// editReleasesOf calls change on a copy of each release of a job, and stores the copies.
func (t *transition) editReleasesOf(j *Job, change func(*Release)) {
	model := j.MustSpec().Model
	rs := slices.Clone(t.Releases[model])
	for i := range rs {
		if rs[i].Job == j.Name {
			change(&rs[i])
		}
	}
	if len(rs) > 0 {
		t.Releases = put(t.Releases, model, rs)
	}
}

// deleteRelease marks the files of a release as deleted. Nodes that have the release continue to
// serve it.
func (t *transition) deleteRelease(c *choirv1.DeleteRelease) error {
	r, ok := t.Release(c.Model, c.Version)
	if !ok || c.Version == 0 {
		return fmt.Errorf("model %q has no release %d", c.Model, c.Version)
	}
	if c.Surplus && !slices.Contains(t.Surplus(c.Model), c.Version) {
		return fmt.Errorf("delete surplus release %d of %s: %w", c.Version, c.Model, ErrStale)
	}
	if err := t.checkDeletable(r); err != nil {
		return err
	}
	// Commands from older versions of choir have no time. They wrote no audit record, so replaying
	// them must not write one either.
	if c.TimeMs > 0 && !r.Deleted {
		t.recordDate(c.TimeMs)
		t.record(&audit.ReleaseDeleted{Model: r.Model, Version: r.Version, Surplus: c.Surplus})
	}
	r.Deleted = true
	t.replaceRelease(r)
	return nil
}
