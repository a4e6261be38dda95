package audit

import (
	"fmt"
	"slices"
)

// RolledOut records the percentage of nodes that receive a release. For a new canary or a rollback,
// the next record in the log is a [Released] record. Otherwise, RolledOut promotes an existing
// canary to all nodes.
type RolledOut struct {
	Model   string
	Version uint64
	Percent uint32 // percentage of the nodes; 100 means all
	From    uint64 // for a rollback, the earlier version that is restored; otherwise 0
	By      string // operator who requested the rollout; empty if a job started it
	// Forced is true if the canary was promoted to all nodes regardless of the metrics that nodes
	// reported, or if From is a held release.
	Forced bool
}

func (r *RolledOut) visit(v visitor) {
	v.str(&r.Model)
	v.uint(&r.Version)
	v.uint32(&r.Percent)
	v.uint(&r.From)
	v.str(&r.By)
	v.bool(&r.Forced)
}

// StartModel records the initial model of a job. The parameters come from a release or from a file
// supplied by an operator.
type StartModel struct {
	Job  string
	Blob [32]byte // digest of the job's initial model file
	// Model is the model name of the release that the job starts from. It is empty if an operator
	// supplied a file.
	Model   string
	Version uint64 // version of the release; 0 for a supplied file
	By      string // operator who submitted the job
}

func (r *StartModel) visit(v visitor) {
	v.str(&r.Job)
	v.digest(&r.Blob)
	v.str(&r.Model)
	v.uint(&r.Version)
	v.str(&r.By)
}

// startFrom checks a StartModel record and sets the job's initial model.
func (h *history) startFrom(r *StartModel) error {
	j := h.jobs[r.Job]
	_, released := h.releases[releaseKey{r.Model, r.Version}]
	switch {
	case j == nil || j.last != nil || j.hasStartModel:
		return fmt.Errorf("job %q cannot be given an initial model: the job does not exist, has "+
			"already started, or already has an initial model", r.Job)
	case r.Blob == [32]byte{}:
		return fmt.Errorf("the initial model of job %s has an empty digest", r.Job)
	case r.Model != "" && !released:
		return fmt.Errorf("job %s starts from release %d of model %s, which does not exist",
			r.Job, r.Version, r.Model)
	}
	j.hasStartModel, j.next, j.model, j.roundModels[0] = true, 1, r.Blob, r.Blob
	return nil
}

// releaseKey identifies a release.
type releaseKey struct {
	model   string
	version uint64
}

// rollOut checks a rollout. If the rollout is for a new release, the Released record must come
// next.
func (h *history) rollOut(r *RolledOut) error {
	_, exists := h.releases[releaseKey{r.Model, r.From}]
	switch {
	case r.Percent < 1 || r.Percent > 100:
		return fmt.Errorf("release %d of model %s was rolled out to %d %% of the nodes; expected "+
			"1 to 100",
			r.Version, r.Model, r.Percent)
	case r.Version == h.nextRelease(r.Model) && (r.From == 0 && r.Percent < 100 || exists):
		h.announced = r
		return nil
	case r.Version == h.canaries[r.Model] && r.Version > 0 && r.Percent == 100 && r.From == 0:
		delete(h.canaries, r.Model)
		return h.checkReleaseAllowed(h.newest[r.Model])
	}
	return fmt.Errorf("release %d of model %s was rolled out from release %d to %d %% of the nodes, "+
		"which is not a valid canary, promotion or rollback at this point in the log",
		r.Version, r.Model, r.From, r.Percent)
}

// checkRerelease checks the release that a rollback creates. It must have the same job, round and
// variants as the earlier release that the rollback restores.
func (h *history) checkRerelease(a *RolledOut, r *Released) error {
	old := h.releases[releaseKey{a.Model, a.From}]
	variants := old.Variants
	if a.Forced {
		if err := h.checkForced(old); err != nil {
			return fmt.Errorf("release %d of model %s: %w", r.Version, r.Model, err)
		}
		variants = withoutHold(variants)
	}
	if r.Job != old.Job || r.Round != old.Round || !slices.Equal(r.Variants, variants) {
		return fmt.Errorf("release %d of model %s does not have the variants of release %d",
			r.Version, r.Model, a.From)
	}
	h.recordRelease(r)
	return h.checkReleaseAllowed(r)
}

// recordRelease adds a validated release to the history.
func (h *history) recordRelease(r *Released) {
	h.models[r.Model], h.releases[releaseKey{r.Model, r.Version}] = r.Version, r
	h.releasedFiles[r.Variants[0].Blob] = true
	if r.isHeld() {
		h.jobs[r.Job].unapproved = append(h.jobs[r.Job].unapproved, r.Version)
	}
	if !slices.ContainsFunc(r.Variants, func(v Variant) bool { return v.Published }) {
		return
	}
	h.jobs[r.Job].served, h.newest[r.Model] = r.Variants[0].Blob, r
	delete(h.canaries, r.Model)
	if a := h.announced; a != nil && a.Percent < 100 {
		h.canaries[r.Model] = r.Version
	}
}

// ActionRoutine is a value of the Action field in a [JobControlled] record. It changes the time of
// day of the job's runs, or how many releases the job keeps.
const ActionRoutine = "routine"

// ReleaseDeleted records the deletion of a release's files from the coordinators.
type ReleaseDeleted struct {
	Model   string
	Version uint64
	Surplus bool // deleted because of its job's keep_releases, not by a person
}

func (r *ReleaseDeleted) visit(v visitor) {
	v.str(&r.Model)
	v.uint(&r.Version)
	if v.more(r.Surplus) {
		v.bool(&r.Surplus)
		if !r.Surplus {
			v.fail("the optional flag for a surplus release is false; the field must be true or omitted")
		}
	}
}

func (h *history) deleteRelease(r *ReleaseDeleted) error {
	if h.releases[releaseKey{r.Model, r.Version}] == nil {
		return fmt.Errorf("release %d of model %s was deleted, but never existed", r.Version, r.Model)
	}
	return nil
}
