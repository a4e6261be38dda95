package auditreport

import (
	"slices"

	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// Earlier are attempts of the period that a job had before an update, with the terms of that time.
type Earlier struct {
	FirstRound uint64           `json:"first_round"`
	LastRound  uint64           `json:"last_round"`
	Terms      *oversight.Terms `json:"terms"`
	ApprovedBy []string         `json:"approved_by"`
}

// pendingUpdate is what a job's update will mean for its approvals.
type pendingUpdate struct {
	covered    bool // by approvals of the job's terms
	approvedBy []string
}

// noteTerms notes the terms of an attempt in the period.
func (j *Job) noteTerms(r *Round) {
	if j.present == nil {
		j.present = &Earlier{FirstRound: r.Round}
	}
	j.present.LastRound, j.present.Terms = r.Round, j.Terms.InForce()
	j.present.ApprovedBy, r.Updates = slices.Clone(j.ApprovedBy), j.Terms.Updates
}

// approve notes an approval. It returns what to add to the word "approved".
func (j *Job) approve(d *audit.Decision) string {
	j.ApprovedBy = including(j.ApprovedBy, d.Officer)
	if u := j.Terms.Update; u == nil || u.Digest() != d.Terms {
		return ""
	}
	j.update.approvedBy = including(j.update.approvedBy, d.Officer)
	return " with its update"
}

func (r *reader) update(j *Job, x *audit.JobUpdated) {
	j.update = pendingUpdate{j.Terms.CoversUpdate(), []string{}}
	r.add(&j.Events, "updated by %s, from its next run: %s", x.Terms.By,
		oversight.DescribeChanges(j.Terms.Changes(j.Terms.Update)))
}

// settle notes the end of a job's pending update.
func (r *reader) settle(j *Job, x *audit.UpdateSettled) {
	if x.Withdrawn {
		r.add(&j.Events, "its update was withdrawn")
		return
	}
	if j.present != nil {
		j.Earlier, j.present = append(j.Earlier, j.present), nil
	}
	if !j.update.covered {
		j.ApprovedBy = j.update.approvedBy
	}
	j.Purpose = j.Terms.Purpose
	if t := j.Terms; t.HideAmong > 0 {
		j.Masks = &Masks{HideAmong: t.HideAmong, Colluders: t.Colluders}
	}
	r.add(&j.Events, "its update took effect")
}

// Rounds names the rounds for the page.
func (e *Earlier) Rounds() string { return between(e.FirstRound, e.LastRound) }

// earlier returns the earlier terms of a job that differ from its last ones.
func (d detail) earlier(j *Job) excerpt[*Earlier] {
	return newest(slices.DeleteFunc(slices.Clone(j.Earlier),
		func(e *Earlier) bool { return len(e.Terms.Changes(j.Terms)) == 0 }), d)
}
