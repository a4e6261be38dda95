package rounds

import (
	"context"
	"time"

	"choir.example/internal/secagg"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// If a group member computes its masks incorrectly, the group's unmasked sum fails validation. An
// extra step, called the probe, finds that member. Each survivor of the group masks a vector of
// zeros, and the leader checks the results. The replicated state does not record this step, and
// still shows the round in the unmask step.

const (
	stepProbe = choirv1.Step_STEP_PROBE
	// probeWait is how long the leader waits for the nodes to send their test masks (probes). A
	// node that does not respond in time is tested again the next time that its group's sum is
	// invalid.
	probeWait = 30 * time.Second
)

// groupFailed reports whether unmasking the sum of a node's group produced an invalid result.
func groupFailed(r *state.Round, node string) bool {
	group, _, placed := r.Masks.Place(node)
	return placed && r.Masks.Groups[group].Failed
}

// failedGroups counts the groups in a job's active round whose unmasked sums were invalid. The
// survivors of these groups must send test masks (probes).
func failedGroups(j *state.Job) (n int) {
	if r := j.Active(); r != nil && r.Masks != nil {
		for _, g := range r.Masks.Groups {
			if g.Failed {
				n++
			}
		}
	}
	return n
}

// probeSlot returns the key under which the leader's mailbox stores a node's test mask (probe). The
// node's name alone cannot be used, because the node's secret shares are stored under that name.
// The result is not a valid node name, so it cannot collide with another key.
func probeSlot(node string) string { return "probe of " + node }

// readProbe verifies that a test mask (probe) was sent by the given node, which must be a survivor
// of its group.
func (u *maskedSetup) readProbe(
	ctx context.Context, r *state.Round, node string, msg []byte,
) (nodeMessage, error) {
	adder, err := u.maskedAdder(ctx, r)
	if err != nil {
		return nodeMessage{}, status.Errorf(codes.Unavailable, "exchange: %v", err)
	}
	group, member, _ := r.Masks.Place(node)
	if err := adder.View(group).CheckProbe(member, msg); err != nil {
		return nodeMessage{}, status.Errorf(codes.InvalidArgument, "node %s, round %d: %v", node,
			r.Number,
			err)
	}
	return nodeMessage{message: msg, probe: true}, nil
}

// probe handles groups whose unmasked sum was invalid. It waits for a test mask from each survivor
// of these groups. It then records an incident for each node whose test mask is incorrect.
func (m maskedAggregation) probe(ctx context.Context) error {
	r := m.current()
	q := stepRequest{step: stepProbe, timeout: probeWait,
		answered: func(_ *state.Round, node string) bool {
			_, ok := m.mailbox.get(m.job, r, probeSlot(node))
			return ok
		},
		evaluate: func(_ *state.Round, _, pending []string) ([]string, bool) { return pending, true }}
	for _, g := range r.Masks.Groups {
		if g.Failed {
			q.nodes = append(q.nodes, g.Names(g.Survivors)...)
		}
	}
	if len(q.nodes) == 0 {
		return nil
	}
	// Notify the other coordinators immediately that a group's sum was invalid. The group's
	// survivors are connected to those coordinators, which must now ask them for test masks
	// (probes).
	m.Replica.AnnounceCommit()
	if _, err := m.gather(ctx, m.job, r, q); err != nil {
		return err
	}
	for group, g := range r.Masks.Groups {
		if !g.Failed {
			continue
		}
		for _, node := range g.Names(uint64(m.wrongMaskers(ctx, r, group))) {
			c := &choirv1.RecordIncident{Key: m.key(), Node: node, Reason: audit.ReasonWrongMasks}
			if err := m.ProposeAsLeader(ctx,
				&choirv1.Command{Body: &choirv1.Command_RecordIncident{RecordIncident: c}}); err != nil {
				return err
			}
		}
	}
	return nil
}

// wrongMaskers checks the test masks (probes) of a group's members, and returns the members whose
// masks are incorrect. If the probes cannot be checked, it logs a warning and returns the empty
// set, so that the round continues.
func (m maskedAggregation) wrongMaskers(
	ctx context.Context, r *state.Round, group int,
) (wrong secagg.Set) {
	members := r.Masks.Groups[group].Members
	probes := make(secagg.Messages, len(members))
	for i, node := range members {
		l, _ := m.mailbox.get(m.job, r, probeSlot(node))
		probes[i] = l.message
	}
	log := m.Config.Log.With("job", m.job, "round", r.Number, "group", group+1)
	adder, err := m.setup.maskedAdder(ctx, r)
	if err == nil {
		wrong, err = adder.View(group).WrongMaskers(probes)
	}
	if err != nil {
		log.Warn("cannot check the mask probes", "error", err)
		return 0
	}
	log.Info("checked the mask probes", "answers", probes.Senders().Len(),
		"wrong", r.Masks.Groups[group].Names(uint64(wrong)))
	return wrong
}

// brokenClause returns a message suffix that names the nodes that computed incorrect masks in a
// job.
func brokenClause(j *state.Job) string {
	if j == nil || len(j.Broken) == 0 {
		return ""
	}
	return " (incorrect masks from " + firstNames(j.Broken) + ")"
}
