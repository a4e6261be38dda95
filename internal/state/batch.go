package state

import (
	"fmt"
	"maps"
	"slices"

	"choir.example/fedavg"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// acceptBatch accepts either all updates in a batch or none of them.
func (t *transition) acceptBatch(c *choirv1.AcceptBatch) error {
	j, r, err := t.editRound(c.Key, PhaseOpen, PhaseCut, PhaseCharged, PhaseClosed)
	if err != nil {
		return err
	}
	spec := j.MustSpec()
	batch, accepted, err := t.readBatch(c)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(r.Batches, func(b Batch) bool { return b.ID == batch.ID }); i >= 0 {
		if b := r.Batches[i]; b.Sum != batch.Sum || b.Weight != batch.Weight ||
			!slices.Equal(b.Nodes, batch.Nodes) {
			return fmt.Errorf("%w: batch %v is already committed with different contents",
				ErrFormat, batch.ID)
		}
		// This batch is already committed, so the command is a retry. Succeed without adding its
		// updates again.
		return nil
	}
	if r.Phase != PhaseOpen {
		return fmt.Errorf("cannot accept a batch for round %d attempt %d of job %s, because the "+
			"attempt is already %s: %w",
			r.Number, r.Attempt, j.Name, r.Phase, ErrStale)
	}
	var twice, revoked []string
	for _, a := range accepted {
		if !r.Invites(a.Node) {
			return fmt.Errorf("node %s is not in the cohort of round %d", a.Node, r.Number)
		}
		if a.Weight < 1 || a.Weight > spec.WeightCap {
			return fmt.Errorf("the update of node %s has weight %d; expected 1 to %d",
				a.Node, a.Weight, spec.WeightCap)
		}
		_, counted := r.Accepted[a.Node]
		if t.Member(a.Node).Revoked && !counted {
			revoked = append(revoked, a.Node)
		}
		if counted || t.Member(a.Node).Revoked {
			twice = append(twice, a.Node)
		}
	}
	if len(twice) > 0 {
		return &DuplicateError{Nodes: twice, Revoked: revoked}
	}
	if r.Full() {
		return fmt.Errorf("cannot accept a batch for round %d attempt %d of job %s, because the "+
			"attempt already has its %d updates: %w",
			r.Number, r.Attempt, j.Name, r.Goal, ErrStale)
	}
	if node := r.sharedUpdate(accepted); node != "" {
		return fmt.Errorf("%w: the update of node %s is identical to another node's update",
			ErrFormat, node)
	}
	if r.Weight+batch.Weight > fedavg.MaxTotalWeight {
		return fmt.Errorf("batch of weight %d: %w", batch.Weight, fedavg.ErrTooMuch)
	}
	if err := t.countingRules(j, r, spec).accept(batch); err != nil {
		return err
	}
	r.count(batch, accepted)
	t.record(&audit.BatchAccepted{
		Job: j.Name, Round: r.Number, Attempt: r.Attempt, Batch: batch.ID, Sum: batch.Sum,
		Coordinator: batch.Coordinator, Accepted: accepted,
	})
	return nil
}

// readBatch converts an AcceptBatch command to a Batch. It makes the checks that do not depend on
// the round:
//
//   - The digests must be valid, and the nodes must be sorted by name.
//   - A majority of the current coordinators must store the batch. Copies on other machines are
//     ignored.
//   - The coordinator that summed the batch must be among those that store it.
func (t *transition) readBatch(
	c *choirv1.AcceptBatch,
) (b Batch, accepted []audit.Accepted, err error) {
	b = Batch{Coordinator: c.Coordinator, Weight: c.Weight, Index: t.index, Term: t.term}
	if b.ID, err = digest("batch", c.Batch); err != nil {
		return b, nil, err
	}
	if b.Sum, err = digest("sum", c.Sum); err != nil {
		return b, nil, err
	}
	held := map[string]bool{}
	for _, h := range c.Holders {
		if _, ok := t.Coordinator(h); ok {
			held[h] = true
		}
	}
	if len(held) < t.Majority() || !held[c.Coordinator] {
		return b, nil, fmt.Errorf("the batch from %s is stored on %d voters; expected at least %d, "+
			"including the coordinator that summed it", c.Coordinator, len(held), t.Majority())
	}
	var weight int64
	for i, a := range c.Accepted {
		if i > 0 && c.Accepted[i-1].Node >= a.Node {
			return b, nil, fmt.Errorf("%w: the batch's nodes are not sorted by name", ErrFormat)
		}
		update, err := digest("update of node "+a.Node, a.Update)
		if err != nil {
			return b, nil, err
		}
		weight += a.Weight
		b.Nodes = append(b.Nodes, a.Node)
		accepted = append(accepted, audit.Accepted{Node: a.Node, Update: update, Weight: a.Weight})
	}
	if len(accepted) == 0 || weight != c.Weight {
		return b, nil, fmt.Errorf("%w: the batch declares weight %d, but has %d updates with total "+
			"weight %d",
			ErrFormat, c.Weight, len(accepted), weight)
	}
	return b, accepted, nil
}

// sharedUpdate looks for duplicate update digests in a round. It returns the first node in
// `accepted` whose update has the same digest as another node's, or "" if there is none. A
// duplicate is invalid and would fail an audit, because every valid update contains the name of its
// own node.
func (r *Round) sharedUpdate(accepted []audit.Accepted) string {
	// Build the lookup map from the new batch rather than from the whole round, which may have
	// thousands of updates.
	counted := make(map[Digest]bool, len(accepted))
	for _, a := range accepted {
		counted[a.Update] = false
	}
	for _, a := range r.Accepted {
		if _, ok := counted[a.Update]; ok {
			counted[a.Update] = true
		}
	}
	for _, a := range accepted {
		if counted[a.Update] {
			return a.Node
		}
		counted[a.Update] = true
	}
	return ""
}

// count adds a batch to the round. The round must be a copy that editRound returned.
func (r *Round) count(b Batch, accepted []audit.Accepted) {
	r.Accepted = maps.Clone(r.Accepted)
	for _, a := range accepted {
		r.Accepted[a.Node] = Acceptance{Update: a.Update, Weight: a.Weight, Batch: b.ID, Index: b.Index}
	}
	r.Batches = append(slices.Clone(r.Batches), b)
	r.Count, r.Weight = uint32(len(r.Accepted)), r.Weight+b.Weight
}
