package state

import (
	"cmp"
	"crypto/sha256"
	"fmt"

	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Policy holds the officers' decisions that apply to the whole federation.
type Policy struct {
	Required bool // true if every job requires an officer's approval
	// Epsilon and Delta are the officers' cap on the total privacy loss, as text for display. They
	// are empty if there is no cap.
	Epsilon, Delta string
	// Decided is the sequence number of the officers' last decision, whether about the policy or
	// about a job.
	Decided uint64

	// Masks holds the weakest secure aggregation settings that a job may have. The zero value also
	// allows unmasked jobs.
	Masks audit.Masks `json:",omitzero"`
}

// NextDecision returns the sequence number that the next decision by an officer must have.
func (s *State) NextDecision() uint64 {
	return audit.NextDecision(s.Policy.Decided, s.Restored.number())
}

// LacksMasks checks a job against the secure aggregation settings that the officers' policy
// requires. If the job's settings are too weak, it returns a message that explains this and how to
// fix it. Otherwise it returns "".
func (s *State) LacksMasks(j *Job) string {
	minimum := s.Policy.Masks
	if minimum == (audit.Masks{}) {
		return ""
	}
	has := j.Stated().Masks
	if has.Meets(minimum) {
		return ""
	}
	return fmt.Sprintf("an officer requires stronger secure aggregation settings than the job has "+
		"(%v); submit a job with privacy: {updates: masked, hide_among: %d, colluders: %d}", has,
		max(has.HideAmong, minimum.HideAmong), max(has.Colluders, minimum.Colluders))
}

// permitRounds returns an error if the officers' policy forbids a job from running rounds. It
// returns nil for a job that needs no further rounds, such as a one-off job that only has to
// publish its release.
func (s *State) permitRounds(j *Job, spec *choirv1.JobSpec) error {
	why := cmp.Or(s.ForbidsQuery(j), s.LacksMasks(j))
	if _, _, more := j.Next(spec); why != "" && (more || spec.EveryMs > 0) {
		return fmt.Errorf("job %s: %w: %s", j.Name, ErrState, why)
	}
	return nil
}

// decisionNeeds returns the oldest protocol version that supports a decision's audit record.
func decisionNeeds(c *choirv1.Decide) uint32 {
	if c == nil {
		return protocol.Oldest
	}
	// The error is ignored here, because transition.decide rejects a malformed record when the
	// command is applied.
	record, _ := audit.Decode(c.Record)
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
		return fmt.Errorf("%w: the record is not a valid decision", ErrFormat)
	}
	// A decision about the federation's policy refers to no job, so an empty Job serves as a
	// placeholder.
	j := &Job{}
	if d.Job != "" {
		if j, err = t.editJob(d.Job); err != nil {
			return err
		}
	}
	officer, known := t.Officers[Digest(sha256.Sum256(d.Key)).String()]
	err = d.Check(t.Cluster, t.NextDecision(), j.termsNamed(d), known && !officer.Replaced)
	if err != nil {
		return fmt.Errorf("decision rejected: %w", err)
	}
	if d.Limits != (audit.Limits{}) {
		added, _ := t.replayTerms(d.Job)
		if err := d.CheckLimits(added); err != nil {
			return fmt.Errorf("decision rejected: %w", err)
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
		t.approveHeld(j)
	case audit.DecideHalt:
		j.applyDecision(d)
		if !j.Ended() {
			return t.controlJob(&choirv1.ControlJob{Job: j.Name, Action: ActionStop})
		}
	}
	return nil
}

// requireOfficer makes an officer's approval mandatory for every job. The command needs no
// signature, because it only adds a restriction.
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

// beginOversight must be called before each change to the officers' policy. Before the very first
// change, it writes the protocol version to the audit log.
//
// The version tells an audit log verifier which rules on approving releases were in force. It is
// not needed earlier, because those rules apply only once there is a policy. Writing the version
// this late keeps the log readable by older versions of choir for as long as possible.
func (t *transition) beginOversight() {
	if t.Policy == (Policy{}) {
		t.recordProtocol()
	}
}

// recordProtocol records the protocol version in the audit log, so that a verifier applies the
// right rules to the following records.
func (t *transition) recordProtocol() {
	if protocol.ProtocolRecords.In(t.Speaks()) && t.Ledger.Protocol != t.Speaks() {
		t.record(&audit.ProtocolAdopted{Version: t.Speaks()})
	}
}

// permitRelease returns an error if the officers' decisions forbid sending a release to nodes. The
// job that made the model must not be halted, and must be approved if the policy requires approval.
// The check applies to newly trained models, uploaded models, rollbacks and the promotion of a
// canary.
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
	fix := "ask an officer to run choir job approve " + r.Job
	if s.Jobs[r.Job] == nil {
		fix = "the job was deleted, so upload the model with choir model push and ask an officer to " +
			"approve that upload"
	}
	return fmt.Errorf("release %s: %w: its job %s %s; %s", r.Model, ErrState, r.Job, why, fix)
}

// jobWithDecisions returns a job including the officers' decisions about it. For a deleted job, it
// reconstructs the decisions from the audit log.
func (s *State) jobWithDecisions(job string) *Job {
	j := s.Jobs[job]
	if j == nil {
		_, j = s.replayTerms(job)
	}
	return j
}
