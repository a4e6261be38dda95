package rounds

import (
	"context"
	"time"

	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// When a group's sum fails its check, the group's survivors perform an extra probe step: each masks
// a vector of zeros, and the leader identifies the nodes whose result is wrong. The round itself
// remains in the unmask step.

const (
	stepProbe = choirv1.Step_STEP_PROBE
	// probeWait is the maximum wait for probes. A node that misses it is probed again the next time
	// its group's sum fails.
	probeWait = 30 * time.Second
)

// groupFailed reports whether the sum of a node's group has failed its check.
func groupFailed(r *state.Round, node string) bool {
	group, _, placed := r.Masks.Place(node)
	return placed && r.Masks.Groups[group].Failed
}

// failedGroups counts the groups in a job's active round whose sums failed their check, and whose
// survivors must therefore send probes.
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

// probeSlot returns the mailbox key for a node's probe, which is stored alongside its shares. The
// key is not a valid node name.
func probeSlot(node string) string { return "probe of " + node }

// readProbe verifies that a probe comes from the given surviving node.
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

// probe waits for the probes of the groups whose sums have failed, and records an incident for each
// node that computed incorrect masks.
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
	m.Replica.AnnounceCommit() // the survivors' calls are waiting at other coordinators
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

// wrongMaskers checks a group's probes and returns the members that computed incorrect masks. If
// the probes cannot be checked, it logs a warning and returns the empty set, so that the round
// continues.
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
