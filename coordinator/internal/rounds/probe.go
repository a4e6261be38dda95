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

// When a group's sum has failed, its survivors take one more step: they mask zeros, and the leader
// names those whose result is wrong. The round itself stays at the step unmask.

const (
	stepProbe = choirv1.Step_STEP_PROBE
	// longest wait for probes. A node that misses it is probed again when its next sum fails.
	probeWait = 30 * time.Second
)

// groupFailed reports whether the sum of a node's group has failed its check.
func groupFailed(r *state.Round, node string) bool {
	group, _, placed := r.Masks.Place(node)
	return placed && r.Masks.Groups[group].Failed
}

// failedGroups counts the groups of a job's open round whose survivors are asked for probes.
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

// probeSlot is where the mailbox has a node's probe, beside its shares. No node has such a name.
func probeSlot(node string) string { return "probe of " + node }

// readProbe verifies that a probe is a survivor's own.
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

// probe waits for the probes of the groups whose sums have failed, and records who masks wrongly.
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
	m.Replica.AnnounceCommit() // other coordinators hold the survivors' calls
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

// wrongMaskers judges the probes that a group has sent. The round goes on if they cannot be judged.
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
		log.Warn("probes not judged", "error", err)
		return 0
	}
	log.Info("masks probed", "answers", probes.Senders().Len(),
		"wrong", r.Masks.Groups[group].Names(uint64(wrong)))
	return wrong
}

// brokenClause names the nodes that a job has found broken.
func brokenClause(j *state.Job) string {
	if j == nil || len(j.Broken) == 0 {
		return ""
	}
	return " (wrong masks: " + firstNames(j.Broken) + ")"
}
