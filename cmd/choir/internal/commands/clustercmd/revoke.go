package clustercmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// revokeCommand implements `choir cluster revoke`.
type revokeCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Node string `arg:"" help:"The node's name." identifier:""`
	Yes  bool   `help:"Do not ask for confirmation."`
}

// Help returns the detailed text for --help.
func (revokeCommand) Help() string {
	return `Closes the node's connections and permanently rejects its certificate. The node's name cannot be
reused.

Example: choir cluster revoke n3 --yes`
}

// Run revokes a node.
func (c *revokeCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if err := cli.Confirm(t, c.Yes, "revoke node "+c.Node+" permanently?"); err != nil {
		return err
	}
	_, err = f.Operators().RevokeNode(ctx, &choirv1.RevokeNodeRequest{Name: c.Node})
	if status.Code(err) == codes.NotFound {
		return usererr.WithHint(client.Explain(err), "run choir cluster nodes to see the nodes")
	}
	if err != nil {
		return client.Explain(err)
	}
	return c.PrintResult(t, t.Err, map[string]any{"name": c.Node, "state": "revoked"},
		"revoked node %s",
		c.Node)
}
