package state

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

const dayMS = 24 * 3600e3

// maxColumnBytes limits the total size of the column names in a job's terms.
const maxColumnBytes = 16 << 10

// Reads returns the table and columns that a job reads on nodes. spec must have passed [CheckSpec].
//
// The coordinator that receives a job calls Reads and puts the result in the Raft command.
// State.Apply cannot compute it, because Apply does not parse schemas, and large schemas are not in
// the Raft log.
func Reads(spec *choirv1.JobSpec) (*choirv1.Reads, error) {
	if jobspec.IsQuery(spec) {
		return queryReads(spec)
	}
	schema, err := jobspec.Schema(spec)
	if schema == nil || err != nil {
		return &choirv1.Reads{}, err
	}
	var names []string
	for _, c := range schema.Columns {
		if c.Name != schema.Label {
			names = append(names, c.Name)
		}
	}
	return withColumns(&choirv1.Reads{Table: schema.Name, Label: schema.Label}, names), nil
}

// withColumns adds column names to the `reads` message until their total size would exceed
// maxColumnBytes. It records the number of omitted names in reads.MoreColumns.
func withColumns(reads *choirv1.Reads, names []string) *choirv1.Reads {
	size := 0
	for _, name := range names {
		if size += len(name) + 3; size > maxColumnBytes {
			reads.MoreColumns++
		} else {
			reads.Columns = append(reads.Columns, name)
		}
	}
	return reads
}

// scopeOf returns the scope of a submitted job: which data it reads, on which nodes and how often.
// It returns the zero Scope if an older version of choir submitted the job, because the command
// then lacks this information.
func scopeOf(c *choirv1.SubmitJob, d jobspec.Declared) audit.Scope {
	reads, spec := c.Reads, c.Spec
	if reads == nil {
		return audit.Scope{}
	}
	s := audit.Scope{Model: spec.Model, Table: reads.Table, Columns: reads.Columns,
		MoreColumns: reads.MoreColumns, Label: reads.Label, Goal: spec.Goal,
		EveryMS: spec.EveryMs, EveryRounds: spec.EveryRounds, Renews: c.Renews,
		Encoders: encoderTerms(spec), Shareable: reads.Shareable, Devices: d.Devices,
		Backtest: c.Backtests, Differences: d.Differences}
	if d.Query {
		s.Model, s.Question = "", reads.Question
	}
	if d.Family.Has(capability.Trainer) {
		s.Trainer = cmp.Or(d.Settings, "{}")
		s.Code = d.Code
	}
	for _, m := range spec.Where {
		s.Where = append(s.Where, audit.Condition{Label: m.Label, Values: m.Values})
	}
	return s
}

// MayRenew reports whether the job may recompute its column statistics. A private or masked job may
// do so only if its terms allow it.
func (j *Job) MayRenew() bool { return j.Renews || !j.Declared().Guarded() }

// termKinds lists the kinds of audit records that affect a job's terms or approval.
var termKinds = []audit.Kind{audit.KindJobSubmitted, audit.KindJobTerms, audit.KindStartModel,
	audit.KindDecision, audit.KindJobControlled, audit.KindRestored, audit.KindJobUpdated,
	audit.KindUpdateSettled}

// TermRecords returns the audit records about a job's terms and their approval, oldest first. It
// also works for a deleted job. It scans the whole audit log.
func (s *State) TermRecords(job string) (records []audit.Record) {
	for i := range s.Log.Size() {
		raw := s.Log.Record(i)
		// Read the record's kind without decoding the record. It starts with two varints, the
		// version and the kind. Both are below 128, so each takes one byte.
		kind := audit.Kind(raw[1])
		if !slices.Contains(termKinds, kind) ||
			// To avoid decoding every record, first search its raw bytes for the job's name.
			// Restore records are exempt, because they affect all jobs without naming any.
			kind != audit.KindRestored && !bytes.Contains(raw, []byte(job)) {
			continue
		}
		if r, _ := audit.Decode(raw); isAboutJob(r, job) {
			records = append(records, r)
		}
	}
	return records
}

func isAboutJob(record audit.Record, job string) bool {
	switch r := record.(type) {
	case *audit.JobSubmitted:
		return r.Job == job
	case *audit.JobTerms:
		return r.Job == job
	case *audit.JobUpdated:
		return r.Terms.Job == job
	case *audit.UpdateSettled:
		return r.Job == job
	case *audit.StartModel:
		return r.Job == job
	case *audit.Decision:
		return r.Job == job
	case *audit.JobControlled:
		return r.Job == job && (r.Action == ActionContinue || r.Action == ActionRegroup)
	}
	return record != nil
}

// replayTerms reconstructs from the audit log whether officers have approved or halted a job. It
// returns a Job in which only the name and these decisions are set. It also returns the number of
// rounds that operators have added to the job since its submission.
func (s *State) replayTerms(job string) (added uint64, j *Job) {
	j = &Job{Name: job}
	for _, record := range s.TermRecords(job) {
		switch r := record.(type) {
		case *audit.Decision:
			j.applyDecision(r)
		case *audit.JobControlled:
			added += r.Rounds
			j.expireLimitedApproval(r.Rounds)
			if r.Action == ActionRegroup {
				j.dropApproval()
			}
		case *audit.UpdateSettled:
			if r.EndsApproval {
				j.dropApproval()
			}
		case *audit.Restored:
			j.dropApproval()
		}
	}
	return added, j
}

// applyDecision updates the job after an officer has approved or halted it. The text assigned to
// j.Halted is part of the replicated state, so it must not be reworded.
func (j *Job) applyDecision(d *audit.Decision) {
	j.Approved, j.Halted, j.Limits = d.Officer, "", d.Limits
	j.applyDecisionToUpdate(d)
	if d.Action == audit.DecideHalt {
		j.dropApproval()
		j.Halted = strings.TrimSuffix("halted by officer "+d.Officer+": "+d.Reason, ": ")
	}
}

func (j *Job) dropApproval() { j.Approved, j.Limits = "", audit.Limits{} }

// expireLimitedApproval is called when an operator adds rounds to a job. It cancels the job's
// approval if that approval has limits, because a limited approval does not cover added rounds. It
// keeps j.Limits, so that whyUnapproved can explain why a new approval is needed.
func (j *Job) expireLimitedApproval(rounds uint64) {
	if rounds > 0 && j.Limits.Set {
		j.Approved = ""
	}
}

// AwaitsApproval reports whether a job needs an officer's approval for its next round or release.
// It uses the latest date in the audit log as the current date.
func (s *State) AwaitsApproval(j *Job) bool { return s.whyUnapproved(j, s.Day) != "" }

// WhyUnapproved explains why a job needs an officer's approval at the given time. Without that
// approval, the job may not run a round or publish a release. The result is a phrase that follows
// the job's name, such as "has no officer's approval". It is "" if the job is approved or
// needs no approval.
func (s *State) WhyUnapproved(j *Job, now time.Time) string {
	return s.whyUnapproved(j, now.UnixMilli()/dayMS)
}

// NotApproved is the default reason that WhyUnapproved returns. Other reasons are used if an
// earlier approval has expired or its limits were exceeded.
const NotApproved = "has no officer's approval"

func (s *State) whyUnapproved(j *Job, day int64) string {
	switch {
	case !audit.NeedsApproval(s.Policy.Required, s.Ledger, j.Name):
		return ""
	case j.Approved == "" && j.Limits.Set:
		return "has more rounds than were approved"
	case j.Approved == "":
		return NotApproved
	case j.Limits.Ended(day):
		return fmt.Sprintf("was approved only until %s", j.Limits.LastDay())
	}
	return ""
}
