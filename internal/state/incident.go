package state

import (
	"bytes"
	"fmt"
	"maps"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// recordIncident records in the audit log that a node misbehaved or was rejected in an attempt, and
// updates the attempt's count of such nodes. Normally only a node's first incident in an attempt is
// recorded. A later incident is recorded too if it is more serious, such as sending two different
// signed updates.
func (t *transition) recordIncident(c *choirv1.RecordIncident) error {
	j, r, err := t.editRound(c.Key, PhaseOpen, PhaseCut, PhaseCharged, PhaseClosed, PhaseAbandoned)
	if err != nil {
		return err
	}
	if err := checkIncident(c); err != nil {
		return err
	}
	if !r.Invites(c.Node) {
		return fmt.Errorf("cannot record an incident for node %q, which is not in the cohort of round %d",
			c.Node, r.Number)
	}
	if _, _, grouped := r.Masks.Place(c.Node); !grouped && audit.MaskingReason(c.Reason) {
		return fmt.Errorf("%w: incident %s does not apply to node %s, which is in no group",
			ErrFormat, c.Reason, c.Node)
	}
	if c.Reason == audit.ReasonGroupSum {
		return t.failGroup(j, r, c.Node)
	}
	j.noteBroken(c.Node, c.Reason)
	if !audit.Graver(c.Reason, r.Incidents[c.Node]) {
		return nil
	}
	r.Incidents = maps.Clone(r.Incidents)
	r.Incidents[c.Node] = c.Reason
	r.Refused = uint32(len(r.Incidents))
	t.record(&audit.Incident{
		Job: j.Name, Round: r.Number, Attempt: r.Attempt, Node: c.Node,
		Reason: c.Reason, First: c.First,
		Second: c.Second,
	})
	return nil
}

// checkIncident validates an incident. Its reason must be one that can occur in a round. An
// equivocation (a node sent two different updates in one attempt) must name both updates.
func checkIncident(c *choirv1.RecordIncident) error {
	if !audit.KnownReason(c.Reason) || c.Reason == audit.ReasonTokenReuse {
		return fmt.Errorf("%w: unsupported incident reason %q", ErrFormat, c.Reason)
	}
	if c.Reason != audit.ReasonEquivocation {
		if len(c.First)+len(c.Second) > 0 {
			return fmt.Errorf("%w: an incident with reason %s must not include update digests",
				ErrFormat, c.Reason)
		}
		return nil
	}
	for _, b := range [][]byte{c.First, c.Second} {
		if _, err := digest("update", b); err != nil {
			return err
		}
	}
	if bytes.Equal(c.First, c.Second) {
		return fmt.Errorf("%w: an incident about conflicting updates must include two different "+
			"update digests", ErrFormat)
	}
	return nil
}
