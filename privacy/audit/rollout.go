package audit

import (
	"fmt"
	"slices"
)

// RolledOut says which nodes get a release. It stands right before the record of a release that
// goes to some nodes first, or that brings back an earlier model. Alone it gives such a release to
// all nodes.
type RolledOut struct {
	Model   string
	Version uint64
	Percent uint32 // share of the nodes; 100 for all
	From    uint64 // earlier release whose model it has; 0 if it has one of its own
	By      string // operator who ordered it; empty if a job did
	Forced  bool   // given to all nodes whatever their figures said
}

func (r *RolledOut) visit(v visitor) {
	v.str(&r.Model)
	v.uint(&r.Version)
	v.uint32(&r.Percent)
	v.uint(&r.From)
	v.str(&r.By)
	v.bool(&r.Forced)
}

// StartModel names the model that a job starts from. Its parameters come from a release or from an
// operator's file.
type StartModel struct {
	Job     string
	Blob    [32]byte // model file of the job
	Model   string   // name of the release; empty for an operator's file
	Version uint64   // version of the release, or 0
	By      string   // operator who submitted the job
}

func (r *StartModel) visit(v visitor) {
	v.str(&r.Job)
	v.digest(&r.Blob)
	v.str(&r.Model)
	v.uint(&r.Version)
	v.str(&r.By)
}

// startFrom gives a job its first model.
func (h *history) startFrom(r *StartModel) error {
	j := h.jobs[r.Job]
	_, released := h.releases[releaseKey{r.Model, r.Version}]
	switch {
	case j == nil || j.last != nil || j.hasStartModel:
		return fmt.Errorf("job %q got a model to start from when it had begun, or had one", r.Job)
	case r.Blob == [32]byte{}:
		return fmt.Errorf("job %s starts from no model", r.Job)
	case r.Model != "" && !released:
		return fmt.Errorf("job %s starts from release %d of model %s, which was never made",
			r.Job, r.Version, r.Model)
	}
	j.hasStartModel, j.next, j.model, j.roundModels[0] = true, 1, r.Blob, r.Blob
	return nil
}

// releaseKey names a release.
type releaseKey struct {
	model   string
	version uint64
}

// rollOut checks a rollout. If it is of a new release, that release must be the next record.
func (h *history) rollOut(r *RolledOut) error {
	_, exists := h.releases[releaseKey{r.Model, r.From}]
	switch {
	case r.Percent < 1 || r.Percent > 100:
		return fmt.Errorf("release %d of model %s goes to %d %% of the nodes",
			r.Version, r.Model, r.Percent)
	case r.Version == h.nextRelease(r.Model) && (r.From == 0 && r.Percent < 100 || exists):
		h.announced = r
		return nil
	case r.Version == h.canaries[r.Model] && r.Version > 0 && r.Percent == 100 && r.From == 0:
		delete(h.canaries, r.Model)
		return h.checkReleaseAllowed(h.newest[r.Model])
	}
	return fmt.Errorf("release %d of model %s was rolled out from release %d to %d %% of the nodes, which was not possible at that time",
		r.Version, r.Model, r.From, r.Percent)
}

// checkRerelease checks that a release has the model of an earlier one. a is its rollout.
func (h *history) checkRerelease(a *RolledOut, r *Released) error {
	old := h.releases[releaseKey{a.Model, a.From}]
	if r.Job != old.Job || r.Round != old.Round || !slices.Equal(r.Variants, old.Variants) {
		return fmt.Errorf("release %d of model %s does not have the variants of release %d",
			r.Version, r.Model, a.From)
	}
	h.recordRelease(r)
	return h.checkReleaseAllowed(r)
}

// recordRelease notes a release that passed its checks.
func (h *history) recordRelease(r *Released) {
	h.models[r.Model], h.releases[releaseKey{r.Model, r.Version}] = r.Version, r
	if !slices.ContainsFunc(r.Variants, func(v Variant) bool { return v.Published }) {
		return
	}
	h.jobs[r.Job].served, h.newest[r.Model] = r.Variants[0].Blob, r
	delete(h.canaries, r.Model)
	if a := h.announced; a != nil && a.Percent < 100 {
		h.canaries[r.Model] = r.Version
	}
}

// ReleaseDeleted says that coordinators delete the files of a release.
type ReleaseDeleted struct {
	Model   string
	Version uint64
}

func (r *ReleaseDeleted) visit(v visitor) {
	v.str(&r.Model)
	v.uint(&r.Version)
}

func (h *history) deleteRelease(r *ReleaseDeleted) error {
	if h.releases[releaseKey{r.Model, r.Version}] == nil {
		return fmt.Errorf("release %d of model %s was deleted and never made", r.Version, r.Model)
	}
	return nil
}
