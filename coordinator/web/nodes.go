package web

import (
	"context"
	"net/http"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/internal/present/rollout"
	choirv1 "choir.example/proto/choir/v1"
)

// nodesBody is the data for the list of nodes, which is sorted by name.
type nodesBody struct {
	Present int // number of online nodes that are not revoked
	Resting int
	Revoked int
	Lacking int // number of nodes with a problem
	Devices int
	Note    string
	Pager   pager
	Nodes   []nodeRow
}

type nodeRow struct {
	*choirv1.NodeStatus
	Reserved uint32
}

func (c *console) nodes(r *http.Request, s *state.State) (view, error) {
	all := c.statuses(r.Context(), s)
	b := nodesBody{Pager: pageOf(r, uint64(len(all))), Note: verifiedNote(all),
		Devices: s.DeviceCount()}
	for _, n := range all {
		switch {
		case n.Revoked:
			b.Revoked++
		case n.Present:
			b.Present++
		case n.Resting:
			b.Resting++
		}
		if len(rollout.Problems(n)) > 0 {
			b.Lacking++
		}
	}
	for _, n := range pageSlice(b.Pager, all) {
		b.Nodes = append(b.Nodes, nodeRow{n, s.Nodes[n.Name].Reserved})
	}
	return view{"nodes", "nodes", "Nodes", b}, nil
}

// statuses returns the status of all nodes. The statuses are more detailed if the console's data
// source implements fleetSource.
func (c *console) statuses(ctx context.Context, s *state.State) (all []*choirv1.NodeStatus) {
	if source, ok := c.source.(fleetSource); ok {
		return source.Nodes(ctx, s)
	}
	present := c.source.Present(ctx)
	for _, name := range s.NodeNames() {
		n := s.Nodes[name]
		all = append(all, &choirv1.NodeStatus{Name: name, Labels: n.Labels, Present: present[name],
			Revoked: n.Revoked, Spent: n.Spent})
	}
	return all
}

// verifiedNote returns the footnote that explains the "(verified)" label on the page, or "" if no
// node has that label. The label marks a node that reports which release it has verified, but does
// not reveal which release it serves.
func verifiedNote(nodes []*choirv1.NodeStatus) string {
	for _, n := range nodes {
		if slices.ContainsFunc(n.Uptake, (*choirv1.Uptake).GetVerifiedOnly) {
			return rollout.VerifiedNote
		}
	}
	return ""
}
