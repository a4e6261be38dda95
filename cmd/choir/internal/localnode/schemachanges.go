package localnode

import (
	"context"
	"errors"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/node"
)

// SchemaChanges returns the table changes that wait for the owner of a running or stopped node. It
// gives the coordinators the stated time to reply.
func SchemaChanges(
	ctx context.Context, t *cli.Terminal, file File, within time.Duration,
) ([]node.SchemaChange, error) {
	var n *node.Node
	control, err := connect(ctx, file.Dir, func() (err error) {
		n, err = openStopped(ctx, t, file)
		return err
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if control != nil {
		return control.SchemaChanges(ctx)
	}
	changes, err := n.SchemaChanges(ctx)
	return changes, errors.Join(err, n.Close())
}
