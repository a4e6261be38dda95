package auditreport

import (
	"slices"

	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// EarlierTerms holds the terms that a job had before an operator changed it, and the range of
// rounds that ran under them.
type EarlierTerms struct {
	FirstRound uint64           `json:"first_round"`
	LastRound  uint64           `json:"last_round"`
	Terms      *oversight.Terms `json:"terms"`
	ApprovedBy []string         `json:"approved_by"`
}

// pendingUpdate describes a change to a job that has been submitted but is not in effect yet. It
// tracks which officers' approvals will be valid once the change takes effect.
type pendingUpdate struct {
	// `covered` is true if the job's existing approvals remain valid after the change.
	covered    bool
	approvedBy []string
}

// recordTerms is called for each attempt at a round in the reporting period. It records which job
// terms and approvals were in force when the attempt started.
func (j *Job) recordTerms(r *Round) {
	if j.currentTerms == nil {
		j.currentTerms = &EarlierTerms{FirstRound: r.Round}
	}
	j.currentTerms.LastRound, j.currentTerms.Terms = r.Round, j.Terms.InForce()
	j.currentTerms.ApprovedBy, r.Updates = slices.Clone(j.ApprovedBy), j.Terms.Updates
}

// approve records that an officer approved the job. If the approval includes a pending change to
// the job, it returns a phrase to append to the event's description. Otherwise it returns "".
func (j *Job) approve(d *audit.Decision) string {
	j.ApprovedBy = insertSorted(j.ApprovedBy, d.Officer)
	if u := j.Terms.Update; u == nil || u.Digest() != d.Terms {
		return ""
	}
	j.update.approvedBy = insertSorted(j.update.approvedBy, d.Officer)
	return " with its pending update"
}

func (r *builder) readUpdate(j *Job, x *audit.JobUpdated) {
	j.update = pendingUpdate{j.Terms.CoversUpdate(), []string{}}
	r.add(&j.Events, "updated by %s, effective from the next run: %s", x.Terms.By,
		oversight.DescribeChanges(j.Terms.Changes(j.Terms.Update)))
}

// settleUpdate records that a pending change to a job was withdrawn or took effect.
func (r *builder) settleUpdate(j *Job, x *audit.UpdateSettled) {
	if x.Withdrawn {
		r.add(&j.Events, "the pending update was withdrawn")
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
	r.add(&j.Events, "the pending update took effect")
}

// Rounds formats the range of rounds for the HTML report.
func (e *EarlierTerms) Rounds() string { return formatRange(e.FirstRound, e.LastRound) }

// earlier returns the previous versions of a job's terms. It omits versions that equal the latest
// one.
func (d detailLevel) earlier(j *Job) excerpt[*EarlierTerms] {
	return newest(slices.DeleteFunc(slices.Clone(j.Earlier),
		func(e *EarlierTerms) bool { return len(e.Terms.Changes(j.Terms)) == 0 }), d)
}
