package state

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Policy is what officers have decided for the whole federation.
type Policy struct {
	Required       bool   // every job needs an approval
	Epsilon, Delta string // the ledger's cap, for people; empty: none
	Decided        uint64 // number of the last decision of any kind
}

// NextDecision is the number that an officer's next decision must have.
func (s *State) NextDecision() uint64 {
	return audit.NextDecision(s.Policy.Decided, s.Restored.number())
}

// AwaitsApproval reports whether a job opens no round until an officer approves it.
func (s *State) AwaitsApproval(j *Job) bool {
	return j.Approved == "" && audit.NeedsApproval(s.Policy.Required, s.Ledger, j.Name)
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
	if err := d.Check(t.Cluster, t.NextDecision(), j.Terms, known && !officer.Replaced); err != nil {
		return fmt.Errorf("decision refused: %w", err)
	}
	t.date(c.TimeMs)
	t.record(d)
	t.Policy.Decided = d.Number
	switch d.Action {
	case audit.DecidePolicy:
		t.Policy.Required, t.Policy.Epsilon, t.Policy.Delta = d.Required, d.Epsilon, d.Delta
	case audit.DecideApprove:
		j.Approved, j.Halted = d.Officer, ""
	case audit.DecideHalt:
		j.Approved = ""
		j.Halted = strings.TrimSuffix("halted by officer "+d.Officer+": "+d.Reason, ": ")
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
		t.Policy.Required = true
		t.record(&audit.OfficerRequired{Coordinator: c.Coordinator})
	}
	return nil
}
