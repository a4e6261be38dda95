package state

import (
	"cmp"
	"crypto/sha256"
	"fmt"

	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Policy is what officers have decided for the whole federation.
type Policy struct {
	Required       bool   // every job needs an approval
	Epsilon, Delta string // the ledger's cap, for people; empty: none
	Decided        uint64 // number of the last decision of any kind

	Masks audit.Masks `json:",omitzero"` // the least that each round needs; zero allows plain updates
}

// NextDecision is the number that an officer's next decision must have.
func (s *State) NextDecision() uint64 {
	return audit.NextDecision(s.Policy.Decided, s.Restored.number())
}

// LacksMasks says why the policy lets a job open no round, and names the cure. It is empty if the
// job's masks suffice.
func (s *State) LacksMasks(j *Job) string {
	minimum := s.Policy.Masks
	if minimum == (audit.Masks{}) {
		return ""
	}
	has := j.Stated().Masks
	if has.Meets(minimum) {
		return ""
	}
	return fmt.Sprintf("an officer requires masks, and the job has %v; submit a job with privacy: "+
		"{updates: masked, hide_among: %d, colluders: %d}", has,
		max(has.HideAmong, minimum.HideAmong), max(has.Colluders, minimum.Colluders))
}

// permitRounds refuses a job that needs a round, now or when it recurs, which the policy forbids.
func (s *State) permitRounds(j *Job, spec *choirv1.JobSpec) error {
	why := cmp.Or(s.ForbidsQuery(j), s.LacksMasks(j))
	if _, _, more := j.Next(spec); why != "" && (more || spec.EveryMs > 0) {
		return fmt.Errorf("job %s: %w: %s", j.Name, ErrState, why)
	}
	return nil
}

// decisionNeeds returns the oldest protocol version that can read the record of a decision.
func decisionNeeds(c *choirv1.Decide) uint32 {
	if c == nil {
		return protocol.Oldest
	}
	record, _ := audit.Decode(c.Record) // decide refuses what is malformed
	if d, ok := record.(*audit.Decision); ok && (d.DecidesMasks() || d.Limits != audit.Limits{}) {
		return protocol.ScopedApprovals.Version()
	}
	return protocol.Officers.Version()
}

// decide applies an officer's signed decision.
func (t *transition) decide(c *choirv1.Decide) error {
	record, err := audit.Decode(c.Record)
	d, ok := record.(*audit.Decision)
	if err != nil || !ok {
		return fmt.Errorf("%w: no record of a decision", ErrFormat)
	}
	j := &Job{} // a policy names none
	if d.Job != "" {
		if j, err = t.editJob(d.Job); err != nil {
			return err
		}
	}
	officer, known := t.Officers[Digest(sha256.Sum256(d.Key)).String()]
	err = d.Check(t.Cluster, t.NextDecision(), j.termsNamed(d), known && !officer.Replaced)
	if err != nil {
		return fmt.Errorf("decision refused: %w", err)
	}
	if d.Limits != (audit.Limits{}) {
		added, _ := t.replayTerms(d.Job)
		if err := d.CheckLimits(added); err != nil {
			return fmt.Errorf("decision refused: %w", err)
		}
	}
	t.beginOversight()
	t.recordDate(c.TimeMs)
	t.record(d)
	t.Policy.Decided = d.Number
	switch d.Action {
	case audit.DecidePolicy:
		t.Policy.Required, t.Policy.Epsilon, t.Policy.Delta = d.Required, d.Epsilon, d.Delta
		if d.DecidesMasks() {
			t.Policy.Masks = d.Masks
		}
	case audit.DecideApprove:
		j.applyDecision(d)
	case audit.DecideHalt:
		j.applyDecision(d)
		if !j.Ended() {
			return t.controlJob(&choirv1.ControlJob{Job: j.Name, Action: ActionStop})
		}
	}
	return nil
}

// requireOfficer makes every job need an approval. It needs no signature: it allows nothing.
func (t *transition) requireOfficer(c *choirv1.RequireOfficer) error {
	if _, ok := t.Coordinator(c.Coordinator); !ok {
		return fmt.Errorf("coordinator %q does not exist", c.Coordinator)
	}
	if !t.Policy.Required {
		t.beginOversight()
		t.Policy.Required = true
		t.record(&audit.OfficerRequired{Coordinator: c.Coordinator})
	}
	return nil
}

// beginOversight precedes each change of the policy, and records the protocol before the first.
// Until then permitRelease refuses nothing, and older programs can read the log.
func (t *transition) beginOversight() {
	if t.Policy == (Policy{}) {
		t.recordProtocol()
	}
}

// recordProtocol tells the verifier which rules hold from here on.
func (t *transition) recordProtocol() {
	if protocol.ProtocolRecords.In(t.Speaks()) {
		t.record(&audit.ProtocolAdopted{Version: t.Speaks()})
	}
}

// permitRelease is the rule for every way in which a model reaches more nodes: training,
// recurrence, push, rollback and promotion. The job that made the model must not be halted, and
// must be approved if the policy asks for that.
func (s *State) permitRelease(r Release) error {
	if !protocol.ReleasePermits.In(s.Speaks()) {
		return nil
	}
	j := s.jobWithDecisions(r.Job)
	why := s.whyUnapproved(j, s.Day)
	if j.Halted != "" {
		why = "was halted by an officer"
	} else if why == "" {
		return nil
	}
	fix := "an officer allows it with choir job approve " + r.Job
	if s.Jobs[r.Job] == nil {
		fix = "the job is deleted, so push the model and have an officer approve the push"
	}
	return fmt.Errorf("release %s: %w: its job %s %s; %s", r.Model, ErrState, r.Job, why, fix)
}

// jobWithDecisions returns a job with what officers decided about it. Of a deleted job only the log
// knows.
func (s *State) jobWithDecisions(job string) *Job {
	j := s.Jobs[job]
	if j == nil {
		_, j = s.replayTerms(job)
	}
	return j
}
