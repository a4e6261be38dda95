package coordinator

import (
	"cmp"
	"context"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/coordinator/state"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// This file reports which nodes are too old for a protocol version, so that a client can name the
// nodes that a job would leave out.

// maxOlderNodeNames is the maximum number of outdated nodes that a status lists by name.
const maxOlderNodeNames = 3

// addOlderNodes adds a list of outdated nodes to a status reply. A node is outdated if its protocol
// version is below `than`. If `than` is 0, protocol.Current is used.
//
// It also adds the federation's protocol version. Just after an upgrade, all coordinators may
// support the newest version but still use the old one. In that case, addOlderNodes waits briefly
// for them to switch.
func (c *Coordinator) addOlderNodes(ctx context.Context, than uint32, out *choirv1.StatusReply) {
	if !slices.ContainsFunc(out.Replicas,
		func(r *choirv1.ReplicaStatus) bool { return r.Protocol < protocol.Current }) {
		within, cancel := context.WithTimeout(ctx, 2*maxNegotiationInterval)
		defer cancel()
		// Ignore a timeout. If the coordinators have not switched to the new protocol version in
		// time, the status reports the old one.
		_, _ = c.replica.Wait(within, func(s *state.State) bool { return s.Speaks() >= protocol.Current })
	}
	s := c.replica.State()
	older := c.olderNodes(ctx, s, cmp.Or(than, protocol.Current))
	out.Protocol, out.OlderCount = s.Speaks(), uint32(len(older))
	out.OlderNodes = older[:min(len(older), maxOlderNodeNames)]
}

// olderNodes returns the enrolled nodes whose last known protocol version is below the given
// version.
func (c *Coordinator) olderNodes(
	ctx context.Context, s *state.State, than uint32,
) (names []string) {
	all := c.presence.Fleet(ctx, s)
	for _, name := range s.NodeNames() {
		n, one := s.Nodes[name], all[name]
		older := protocol.Of(one.Protocol) < than
		// No poll from this node is on record, so its protocol version is uncertain. The node is
		// either new, or has been offline since the coordinators were upgraded. Assume that it is
		// outdated if it has trained before, or if the coordinator reloaded the node's status from
		// disk after a restart.
		if one.Expires == 0 {
			older = n.Spent > 0 || one.Restored
		}
		if older && !n.Revoked {
			names = append(names, name)
		}
	}
	return names
}

// algorithmOf returns a release's architecture and inputs as encoded algorithm settings. It
// normally reads them from the release's job. If the job was deleted or may have changed since the
// release, it reads them from the released model.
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
