package state

import (
	"fmt"
	"slices"

	"choir.example/internal/eval/releasegate"
	"choir.example/internal/reasons"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Every model of a job or a push faces the release gate; see package releasegate. A held model
// becomes a release that no node receives, and that an operator can publish under a new version.

// Hold describes a held release.
type Hold struct {
	Why *reasons.Reason
	// Approved is true if an officer has approved the release's job since the release was held.
	Approved bool `json:",omitempty"`
}

// openRival records whether the last candidate of a new round is a release that the job need not
// outperform, and that only the release gate compares.
func (t *transition) openRival(j *Job, r *Round, c *choirv1.OpenRound) error {
	r.HasRival = c.HasRival
	if !c.HasRival {
		return nil
	}
	last := len(r.Candidates) - 1
	_, released := t.newest(j.MustSpec().Model,
		func(old Release) bool { return last > 0 && old.Variants[0].Blob == r.Candidates[last] })
	if !released || !j.Served.IsZero() {
		return fmt.Errorf("%w: the last candidate of round %d is not a rival release", ErrFormat, r.Number)
	}
	return nil
}

// hold withholds the variants that have passed their quality gates.
func (r *Release) hold(h *Hold) {
	r.Hold = h
	for i := range r.Variants {
		if v := &r.Variants[i]; v.Published {
			v.Published = false
			v.Reason = audit.ReasonHeld
		}
	}
}

// Kept reports whether the coordinators keep the variant's file until its release is deleted.
func (v Variant) Kept() bool { return v.Published || v.Reason == audit.ReasonHeld }

// IsRollback reports whether the release restores a model that was published before. A forced
// release also copies an earlier version, but its model is new to the nodes.
func (r Release) IsRollback() bool { return r.From > 0 && !r.Forced }

// WhyHeld says why the release is held, and how to publish it. It returns nil for other releases.
func (r Release) WhyHeld() *reasons.Reason {
	if r.Hold == nil {
		return nil
	}
	return releasegate.Explain(r.Model, r.Version, r.Hold.Why)
}

// HeldRelease returns the release of the job's last run if it is still held and has its files.
func (s *State) HeldRelease(j *Job) (Release, bool) {
	if j.Held == 0 || j.isInRun() {
		return Release{}, false
	}
	r, ok := s.Release(j.MustSpec().Model, j.Held)
	return r, ok && !r.Deleted
}

// approveHeld records that an officer has approved a job after the gate held its releases.
func (t *transition) approveHeld(j *Job) {
	for _, r := range t.Releases[j.MustSpec().Model] {
		if r.Job == j.Name && r.Hold != nil {
			r.Hold = &Hold{Why: r.Hold.Why, Approved: true}
			t.replaceRelease(r)
		}
	}
}

// releaseHeld publishes a held release under the next version.
func (t *transition) releaseHeld(held Release, c *choirv1.RollBack) error {
	r := held
	r.Hold = nil
	r.Forced = true
	r.Variants = slices.Clone(held.Variants)
	for i := range r.Variants {
		if v := &r.Variants[i]; v.Kept() {
			v.Published = true
			v.Reason = ""
		}
	}
	why := t.whyNoRollback(r)
	switch {
	case held.Hold == nil:
		why = "that release is not held"
	case why != "" || held.Hold.Approved || !audit.PushNeedsApproval(t.Policy.Required, t.Ledger):
	case t.Jobs[held.Job] == nil:
		why = "it needs an officer's approval, but its job was deleted; pull the model and push it"
	default:
		why = "it needs an officer's approval; ask an officer to run choir job approve " + held.Job
	}
	if why != "" {
		return fmt.Errorf("publish release %d of %s: %w: %s", c.Version, c.Model, ErrState, why)
	}
	version := t.nextRelease(c.Model)
	if err := t.publishAgain(r, c); err != nil || t.Jobs[held.Job] == nil {
		return err
	}
	j, err := t.editJob(held.Job)
	if err == nil && j.Held == held.Version {
		j.Held = 0
		j.Release = version
	}
	return err
}
