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

// Clients choose a job's default settings before they submit the job. The defaults depend on the
// schema and on the protocol versions of the nodes, which the code in this file reports.

// maxOlderNodeNames is the maximum number of outdated nodes that a status lists by name.
const maxOlderNodeNames = 3

// addOlderNodes adds to the status the nodes whose protocol version is below the given version,
// where 0 means protocol.Current. If all coordinators support the newest protocol version, it first
// waits until they have adopted it.
func (c *Coordinator) addOlderNodes(ctx context.Context, than uint32, out *choirv1.StatusReply) {
	if !slices.ContainsFunc(out.Replicas,
		func(r *choirv1.ReplicaStatus) bool { return r.Protocol < protocol.Current }) {
		within, cancel := context.WithTimeout(ctx, 2*maxNegotiationInterval)
		defer cancel()
		// If the wait times out, the status reports the older protocol.
		_, _ = c.replica.Wait(within, func(s *state.State) bool { return s.Speaks() >= protocol.Current })
	}
	s := c.replica.State()
	older, _ := c.olderNodes(ctx, s, cmp.Or(than, protocol.Current))
	out.Protocol, out.OlderCount = s.Speaks(), uint32(len(older))
	out.OlderNodes = older[:min(len(older), maxOlderNodeNames)]
}

// olderNodes returns the enrolled nodes whose last known protocol version is below the given
// version. It also returns the lowest of their versions, or 0 if there are no such nodes.
func (c *Coordinator) olderNodes(
	ctx context.Context, s *state.State, than uint32,
) (names []string, oldest uint32) {
	all := c.presence.Fleet(ctx, s)
	for _, name := range s.NodeNames() {
		n, one := s.Nodes[name], all[name]
		older := protocol.Of(one.Protocol) < than
		if one.Expires == 0 { // no poll recorded: the node is new, or offline since an upgrade
			older = n.Spent > 0 || one.Restored
		}
		speaks := protocol.Of(one.Protocol)
		if older && !n.Revoked {
			names, oldest = append(names, name), min(cmp.Or(oldest, speaks), speaks)
		}
	}
	return names, oldest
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
