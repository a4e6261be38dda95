// Package oversight words the audit log for the people who oversee a federation: the terms of jobs,
// who did what, how far orders are, and what nodes have spent.
// Commands, the console and the report all print these words, so they agree.
//
//	terms := oversight.TermsOf(records, "purchase")
//	for _, line := range terms.Lines() { … }
//
// It checks nothing: the records must come from a verified log or from the agreed state.
package oversight

import (
	"math"

	"choir.example/internal/job/mechanism"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
)

// Terms are what an officer approves. An approval signs the digest of the job's audit.JobTerms,
// the added rounds and the end date; the rest follows from these.
type Terms struct {
	Purpose string `json:"purpose"`
	// whether the log has table, columns, label, where, goal and recurrence, as from protocol 3 on
	Complete bool `json:"complete"`

	Question    string   `json:"question,omitempty"` // of a query
	Model       string   `json:"model,omitempty"`
	Table       string   `json:"table,omitempty"`
	Columns     []string `json:"columns,omitempty"`
	MoreColumns uint32   `json:"more_columns,omitempty"`
	Label       string   `json:"label,omitempty"`

	Encoders []audit.Encoder `json:"encoders,omitempty"`

	Where         []audit.Condition `json:"where,omitempty"`
	Goal          uint32            `json:"goal,omitempty"`
	MinimumCohort uint32            `json:"minimum_cohort"`

	Rounds       uint64 `json:"rounds"` // as submitted
	Added        uint64 `json:"added_rounds"`
	EverySeconds uint64 `json:"every_seconds,omitempty"`
	EveryRounds  uint64 `json:"every_rounds,omitempty"`

	Epsilon float64 `json:"epsilon,omitempty"` // absent without differential privacy
	// with shared noise, Epsilon holds only with honest peers, and this without them
	EpsilonAlone float64 `json:"epsilon_without_honest_peers,omitempty"`
	Delta        float64 `json:"delta,omitempty"`
	Unit         string  `json:"unit,omitempty"`
	WindowDays   int     `json:"window_days,omitempty"`
	HideAmong    uint32  `json:"hide_among,omitempty"` // absent with plain updates
	Colluders    uint32  `json:"colluders,omitempty"`

	// if trainers do the job: its settings for them, as JSON
	Trainer string `json:"trainer,omitempty"`

	// whether a masked or private job may gather its statistics again
	Renews bool `json:"renews_statistics,omitempty"`

	Start string `json:"start,omitempty"` // where its first model comes from, if it is not new

	Until string `json:"until,omitempty"` // last day of the latest approval; absent without an end
	// whether that approval also covers rounds that are added later, as before protocol 3
	Unlimited bool `json:"unlimited,omitempty"`

	Updates int    `json:"updates,omitempty"` // that have taken effect
	Update  *Terms `json:"update,omitempty"`  // those of a pending update

	record   *audit.JobTerms // nil in logs of protocol 1
	privacy  mechanism.Privacy
	approved bool // the latest decision is an approval, which may have ended
}

// Jobs has the terms of jobs by name, as of the last record that it has read.
type Jobs map[string]*Terms

// TermsOf returns the terms of a job after the records, nil if it was never submitted.
func TermsOf(records []audit.Record, job string) *Terms {
	jobs := Jobs{}
	for _, r := range records {
		jobs.Read(r)
	}
	return jobs[job]
}

// Read takes the log's next record.
func (jobs Jobs) Read(record audit.Record) {
	of := func(job string) *Terms {
		if t := jobs[job]; t != nil {
			return t
		}
		return &Terms{} // a policy names no job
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
		if r.Action == audit.ActionRegroup { // it drops the approval
			of(r.Job).Decide(&audit.Decision{})
		}
	case *audit.Decision:
		of(r.Job).Decide(r)
	case *audit.Restored: // it drops all approvals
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

// Decide gives the terms the end date of a decision.
func (t *Terms) Decide(d *audit.Decision) {
	t.approved = d.Action == audit.DecideApprove
	t.Until, t.Unlimited = d.Limits.LastDay(), t.approved && !d.Limits.Set
}

// InForce returns a copy of the terms that later records do not change, without a pending update.
// t may be nil.
func (t *Terms) InForce() *Terms {
	if t == nil {
		return nil
	}
	now := *t
	now.Update = nil
	return &now
}

// CoversUpdate reports whether an approval of the terms holds for their pending update.
func (t *Terms) CoversUpdate() bool { return t.record.Covers(t.Update.record) }

// Digest names the terms in an approval.
func (t *Terms) Digest() [32]byte { return t.record.Digest() }
