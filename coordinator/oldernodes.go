package coordinator

import (
	"cmp"
	"context"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// Clients choose a job's defaults before they submit it. This file tells them what the choice
// depends on besides the schema.

// maxOlderNodeNames is how many older nodes a status names.
const maxOlderNodeNames = 3

// addOlderNodes adds to a status the nodes that lack a protocol, the newest if it is 0. If all
// coordinators speak the newest protocol, it waits until they have agreed on it.
func (c *Coordinator) addOlderNodes(ctx context.Context, than uint32, out *choirv1.StatusReply) {
	if !slices.ContainsFunc(out.Replicas,
		func(r *choirv1.ReplicaStatus) bool { return r.Protocol < protocol.Current }) {
		within, cancel := context.WithTimeout(ctx, 2*maxNegotiationInterval)
		defer cancel()
		// without an agreement the status has the older protocol
		_, _ = c.replica.Wait(within, func(s *state.State) bool { return s.Speaks() >= protocol.Current })
	}
	s := c.replica.State()
	older, _ := c.olderNodes(ctx, s, cmp.Or(than, protocol.Current))
	out.Protocol, out.OlderCount = s.Speaks(), uint32(len(older))
	out.OlderNodes = older[:min(len(older), maxOlderNodeNames)]
}

// olderNodes returns the members that were last seen with a protocol before than, and the least
// such protocol, or 0.
func (c *Coordinator) olderNodes(
	ctx context.Context, s *state.State, than uint32,
) (names []string, oldest uint32) {
	all := c.presence.Fleet(ctx, s)
	for _, name := range s.NodeNames() {
		n, one := s.Nodes[name], all[name]
		older := protocol.Of(one.Protocol) < than
		if one.Expires == 0 { // no poll is known: the node is new, or has been off since an upgrade
			older = n.Spent > 0 || one.Restored
		}
		speaks := protocol.Of(one.Protocol)
		if older && !n.Revoked {
			names, oldest = append(names, name), min(cmp.Or(oldest, speaks), speaks)
		}
	}
	return names, oldest
}

// algorithmOf returns settings with the architecture and inputs of a release: those of its job, or,
// if that is deleted or may have changed since, those of its model.
func (c *Coordinator) algorithmOf(ctx context.Context, rel *choirv1.Release) ([]byte, error) {
	j := c.replica.State().Jobs[rel.Job]
	if j != nil && (j.Updated == nil || rel.Version > j.Updated.Over && rel.From == 0) {
		s, err := jobspec.Settings(j.MustSpec())
		if err != nil {
			return nil, err
		}
		return jobspec.Encode(s)
	}
	m, err := c.rounds.LoadModel(ctx, state.Digest(rel.Variants[0].Blob))
	if err != nil {
		return nil, err
	}
	s := &fedavg.Settings{Architecture: m.Network.Architecture()}
	if m.Schema != nil && m.Schema.Inputs() != schemas.InputsStandard {
		s.Inputs = m.Schema.Inputs()
	}
	return jobspec.Encode(s)
}
