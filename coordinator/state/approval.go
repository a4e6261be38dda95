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

// maxColumnBytes is the room for names of columns in a job's terms.
const maxColumnBytes = 16 << 10

// Reads says what a job that passed CheckSpec reads on nodes. The coordinator that receives the job
// finds that out, because Apply reads no schemas, and large ones are not in the log.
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

// withColumns lists as many names as there is room for, and counts the others.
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

// scopeOf returns the scope of a submitted job, zero in older logs.
func scopeOf(c *choirv1.SubmitJob, d jobspec.Declared) audit.Scope {
	reads, spec := c.Reads, c.Spec
	if reads == nil {
		return audit.Scope{}
	}
	s := audit.Scope{Model: spec.Model, Table: reads.Table, Columns: reads.Columns,
		MoreColumns: reads.MoreColumns, Label: reads.Label, Goal: spec.Goal,
		EveryMS: spec.EveryMs, EveryRounds: spec.EveryRounds, Renews: c.Renews,
		Encoders: encoderTerms(spec)}
	if d.Query {
		s.Model, s.Question = "", reads.Question
	}
	if d.Family.Has(capability.Trainer) {
		s.Trainer = cmp.Or(d.Settings, "{}")
	}
	for _, m := range spec.Where {
		s.Where = append(s.Where, audit.Condition{Label: m.Label, Values: m.Values})
	}
	return s
}

// MayRenew reports whether the job's terms let it gather its statistics again.
func (j *Job) MayRenew() bool { return j.Renews || !j.Declared().Guarded() }

// termKinds are the records that make up terms and approvals.
var termKinds = []audit.Kind{audit.KindJobSubmitted, audit.KindJobTerms, audit.KindStartModel,
	audit.KindDecision, audit.KindJobControlled, audit.KindRestored, audit.KindJobUpdated,
	audit.KindUpdateSettled}

// TermRecords returns the records about a job's terms and their approval, oldest first, also for a
// deleted job. It looks through the whole log.
func (s *State) TermRecords(job string) (records []audit.Record) {
	for i := range s.Log.Size() {
		raw := s.Log.Record(i)
		kind := audit.Kind(raw[1]) // follows the version; both are below 128
		if !slices.Contains(termKinds, kind) ||
			kind != audit.KindRestored && !bytes.Contains(raw, []byte(job)) { // saves decoding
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

// replayTerms returns what the log says about a job: the rounds that operators added, and a job
// that has only its name and what officers decided.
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

// applyDecision notes an officer's approval or halt.
func (j *Job) applyDecision(d *audit.Decision) {
	j.Approved, j.Halted, j.Limits = d.Officer, "", d.Limits
	j.applyDecisionToUpdate(d)
	if d.Action == audit.DecideHalt {
		j.dropApproval()
		j.Halted = strings.TrimSuffix("halted by officer "+d.Officer+": "+d.Reason, ": ")
	}
}

func (j *Job) dropApproval() { j.Approved, j.Limits = "", audit.Limits{} }

// expireLimitedApproval ends an approval with limits when an operator adds rounds. The limits stay,
// to tell why.
func (j *Job) expireLimitedApproval(rounds uint64) {
	if rounds > 0 && j.Limits.Set {
		j.Approved = ""
	}
}

// AwaitsApproval reports whether a job needs an approval for its next round or release, as of the
// log's last date.
func (s *State) AwaitsApproval(j *Job) bool { return s.whyUnapproved(j, s.Day) != "" }

// WhyUnapproved says why a job needs an approval for a round or release at a time. It is empty if
// the job has one or needs none.
func (s *State) WhyUnapproved(j *Job, now time.Time) string {
	return s.whyUnapproved(j, now.UnixMilli()/dayMS)
}

// NotApproved is what WhyUnapproved says unless an approval has ended.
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
		return fmt.Sprintf("was approved until %s", j.Limits.LastDay())
	}
	return ""
}
