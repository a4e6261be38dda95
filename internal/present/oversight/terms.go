// Package oversight describes the audit log in plain text for officers and auditors: the terms of
// jobs ([TermsOf]), who did what ([Acts]), the progress of orders ([OrderOf]), and the nodes'
// privacy spending ([Periods]). Commands, the console and the audit report share it so that they
// use the same wording.
//
//	terms := oversight.TermsOf(records, "purchase")
//	for _, line := range terms.Lines() { … }
//
// The package does not verify records. They must come from a verified log or from the coordinators'
// replicated state.
package oversight

import (
	"math"

	"choir.example/internal/job/mechanism"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
)

// Terms are the settings of a job that an officer approves. The officer signs three things: the
// digest of the job's [audit.JobTerms], the number of rounds that operators have added, and the
// approval's end date. The remaining fields of Terms are derived from the signed data.
type Terms struct {
	Purpose string `json:"purpose"`
	// Complete is true if the log records the job's scope: table, columns, label, node selection,
	// goal and recurrence. Logs record it from protocol version 3 on.
	Complete bool `json:"complete"`

	Question    string   `json:"question,omitempty"` // set only for a query
	Model       string   `json:"model,omitempty"`
	Table       string   `json:"table,omitempty"`
	Columns     []string `json:"columns,omitempty"`
	MoreColumns uint32   `json:"more_columns,omitempty"`
	Label       string   `json:"label,omitempty"`

	Encoders []audit.Encoder `json:"encoders,omitempty"`

	Where         []audit.Condition `json:"where,omitempty"`
	Devices       bool              `json:"devices,omitempty"`
	Goal          uint32            `json:"goal,omitempty"`
	MinimumCohort uint32            `json:"minimum_cohort"`

	Rounds       uint64 `json:"rounds"` // number of rounds that the job was submitted with
	Added        uint64 `json:"added_rounds"`
	EverySeconds uint64 `json:"every_seconds,omitempty"`
	EveryRounds  uint64 `json:"every_rounds,omitempty"`
	// Backtest is true if as many rounds run first without each node's newest rows.
	Backtest bool `json:"backtest,omitempty"`
	// Differences is true if any group may sum the differences between models; see audit.Scope.
	Differences bool `json:"differences,omitempty"`

	Epsilon float64 `json:"epsilon,omitempty"` // absent without differential privacy
	// EpsilonAlone is the weaker privacy guarantee that a node's own noise provides. It is set only
	// if the nodes each add part of the noise. In that case, Epsilon holds only if the other nodes
	// add their parts honestly.
	EpsilonAlone float64 `json:"epsilon_without_honest_peers,omitempty"`
	Delta        float64 `json:"delta,omitempty"`
	Unit         string  `json:"unit,omitempty"`
	WindowDays   int     `json:"window_days,omitempty"`
	// HideAmong is the minimum number of honest nodes in each sum of secure aggregation. It is 0
	// for an unmasked job.
	HideAmong uint32 `json:"hide_among,omitempty"`
	Colluders uint32 `json:"colluders,omitempty"`

	// Trainer holds the settings for the external trainers as JSON, if the job uses trainers.
	Trainer string `json:"trainer,omitempty"`
	// TrainerCode is the digest of the trainers' code, if the job names it.
	TrainerCode string `json:"trainer_code,omitempty"`

	// Renews is true if a masked or private job may collect its column statistics more than once.
	Renews bool `json:"renews_statistics,omitempty"`

	// Shareable lists the columns for which nodes may propose new values.
	Shareable []string `json:"shareable,omitempty"`

	Start string `json:"start,omitempty"` // source of the initial model; empty if trained from scratch

	// Until is the last day on which the latest approval is valid. It is empty if the approval does
	// not expire.
	Until string `json:"until,omitempty"`
	// Unlimited is true if the latest approval also covers rounds that are added later, as
	// approvals did before protocol version 3.
	Unlimited bool `json:"unlimited,omitempty"`

	Updates int    `json:"updates,omitempty"` // number of job updates that have taken effect
	Update  *Terms `json:"update,omitempty"`  // terms of a job update that is still pending

	record   *audit.JobTerms // nil in logs of protocol version 1
	privacy  mechanism.Privacy
	approved bool // true if the latest decision was an approval, even an expired one
}

// Jobs maps job names to their terms, as of the last record passed to [Jobs.Read].
type Jobs map[string]*Terms

// TermsOf returns a job's terms as of the last record, or nil if the job was never submitted.
func TermsOf(records []audit.Record, job string) *Terms {
	jobs := Jobs{}
	for _, r := range records {
		jobs.Read(r)
	}
	return jobs[job]
}

// AffectsTerms reports whether [Jobs.Read] needs the records of a kind.
func AffectsTerms(kind audit.Kind) bool {
	switch kind {
	case audit.KindJobSubmitted, audit.KindJobTerms, audit.KindJobUpdated, audit.KindUpdateSettled,
		audit.KindStartModel, audit.KindJobControlled, audit.KindDecision, audit.KindRestored:
		return true
	}
	return false
}

// Read updates the terms with the next record of the audit log.
func (jobs Jobs) Read(record audit.Record) {
	of := func(job string) *Terms {
		if t := jobs[job]; t != nil {
			return t
		}
		// Some records belong to no job, such as a decision about the privacy policy. Return a
		// dummy value, so that they have no effect.
		return &Terms{}
	}
	switch r := record.(type) {
	case *audit.JobSubmitted:
		jobs[r.Job] = &Terms{}
	case *audit.JobTerms:
		of(r.Job).setFromRecord(r)
	case *audit.JobUpdated:
		t := of(r.Terms.Job)
		t.Update = &Terms{}
		t.Update.setFromRecord(&r.Terms)
	case *audit.UpdateSettled:
		t := of(r.Job)
		if u := t.Update; u != nil && !r.Withdrawn {
			t.setFromRecord(u.record)
			t.Updates++
		}
		t.Update = nil
		if r.EndsApproval {
			t.Decide(&audit.Decision{})
		}
	case *audit.StartModel:
		t := of(r.Job)
		t.Start = startText(r, t.privacy)
	case *audit.JobControlled:
		if r.Action == "continue" {
			of(r.Job).Added += r.Rounds
		}
		// Forming new fixed sets cancels the officer's approval.
		if r.Action == audit.ActionRegroup {
			of(r.Job).Decide(&audit.Decision{})
		}
	case *audit.Decision:
		of(r.Job).Decide(r)
	case *audit.Restored: // Restoring the federation from a backup cancels the approvals of all jobs.
		for _, t := range jobs {
			t.Decide(&audit.Decision{})
		}
	}
}

func (t *Terms) setFromRecord(r *audit.JobTerms) {
	s := r.Scope
	t.record, t.Purpose, t.Complete = r, r.Purpose, !s.IsZero()
	t.Model, t.Table, t.Label, t.Question = s.Model, s.Table, s.Label, s.Question
	t.Columns, t.MoreColumns, t.Trainer, t.Encoders = s.Columns, s.MoreColumns, s.Trainer, s.Encoders
	t.Where, t.Goal, t.MinimumCohort = s.Where, s.Goal, r.MinimumCohort
	t.Rounds, t.EverySeconds, t.EveryRounds = r.Rounds, s.EveryMS/1000, s.EveryRounds
	t.HideAmong, t.Colluders, t.Renews = r.Masks.HideAmong, r.Masks.Colluders, s.Renews
	t.Shareable, t.Devices = s.Shareable, s.Devices
	t.Backtest = s.Backtest
	t.TrainerCode = s.Code
	t.Differences = s.Differences
	p, err := r.Mechanism()
	if err != nil || !p.Protects() {
		return
	}
	t.privacy, t.Epsilon, t.Delta = p, p.Epsilon, p.Delta
	t.Unit, t.WindowDays = mechanism.Unit(p), p.Window
	if mechanism.SharesNoise(p) {
		_, _, budget := dp.Charges(p)
		t.EpsilonAlone = math.Ceil(budget.Epsilon(p.Delta)*100) / 100
	}
}

// Decide applies an officer's decision: it sets the approval status and the end date.
func (t *Terms) Decide(d *audit.Decision) {
	t.approved = d.Action == audit.DecideApprove
	t.Until, t.Unlimited = d.Limits.LastDay(), t.approved && !d.Limits.Set
}

// InForce returns a snapshot of the current terms, without any pending update. Later records do not
// change the snapshot. It returns nil if t is nil.
func (t *Terms) InForce() *Terms {
	if t == nil {
		return nil
	}
	now := *t
	now.Update = nil
	return &now
}

// CoversUpdate reports whether an officer's approval of these terms also applies to the pending job
// update.
func (t *Terms) CoversUpdate() bool { return t.record.Covers(t.Update.record) }

// Digest returns the hash that identifies the terms in an approval.
func (t *Terms) Digest() [32]byte { return t.record.Digest() }
