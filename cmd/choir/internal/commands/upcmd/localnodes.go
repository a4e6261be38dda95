package upcmd

import (
	"context"
	"slices"
	"time"

	"choir.example/cmd/choir/internal/client"
	choirv1 "choir.example/proto/choir/v1"
)

// The nodes in the coordinator's own directory hide no other node in a masked sum. Coordinators
// learn their names from the requests for tokens.

// localNodes returns the shops that have a node in the directory. d may be nil.
func (d *deployment) localNodes() []string {
	if d == nil {
		return nil
	}
	return slices.DeleteFunc(d.shopNames(),
		func(name string) bool { return !d.state.hasTable(name) })
}

// recordLocalNodes tells the coordinators about the local nodes that they do not know as such, for
// example those of an older directory. Nobody receives the token.
func (d *deployment) recordLocalNodes(ctx context.Context, f *client.Federation) error {
	nodes, err := f.Nodes(ctx)
	if err != nil {
		return client.Explain(err)
	}
	local := d.localNodes()
	unknown := func(n *choirv1.NodeStatus) bool {
		return !n.Local && slices.Contains(local, n.Name)
	}
	if slices.ContainsFunc(nodes, unknown) {
		_, err = newToken(ctx, f, time.Second, nil, local...)
	}
	return err
}
