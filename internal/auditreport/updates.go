package auditreport

import (
	"slices"

	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// EarlierTerms are the terms of a job before an update, and the rounds that ran under them.
type EarlierTerms struct {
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

// recordTerms notes the terms of an attempt in the period.
func (j *Job) recordTerms(r *Round) {
	if j.currentTerms == nil {
		j.currentTerms = &EarlierTerms{FirstRound: r.Round}
	}
	j.currentTerms.LastRound, j.currentTerms.Terms = r.Round, j.Terms.InForce()
	j.currentTerms.ApprovedBy, r.Updates = slices.Clone(j.ApprovedBy), j.Terms.Updates
}

// approve notes an approval. It returns what to add to the word "approved".
func (j *Job) approve(d *audit.Decision) string {
	j.ApprovedBy = insertSorted(j.ApprovedBy, d.Officer)
	if u := j.Terms.Update; u == nil || u.Digest() != d.Terms {
		return ""
	}
	j.update.approvedBy = insertSorted(j.update.approvedBy, d.Officer)
	return " with its update"
}

func (r *builder) readUpdate(j *Job, x *audit.JobUpdated) {
	j.update = pendingUpdate{j.Terms.CoversUpdate(), []string{}}
	r.add(&j.Events, "updated by %s, from its next run: %s", x.Terms.By,
		oversight.DescribeChanges(j.Terms.Changes(j.Terms.Update)))
}

// settleUpdate notes the end of a job's pending update.
func (r *builder) settleUpdate(j *Job, x *audit.UpdateSettled) {
	if x.Withdrawn {
		r.add(&j.Events, "its update was withdrawn")
		return
	}
	if j.currentTerms != nil {
		j.Earlier, j.currentTerms = append(j.Earlier, j.currentTerms), nil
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
func (e *EarlierTerms) Rounds() string { return formatRange(e.FirstRound, e.LastRound) }

// earlier returns the earlier terms of a job that differ from its last ones.
func (d detailLevel) earlier(j *Job) excerpt[*EarlierTerms] {
	return newest(slices.DeleteFunc(slices.Clone(j.Earlier),
		func(e *EarlierTerms) bool { return len(e.Terms.Changes(j.Terms)) == 0 }), d)
}
