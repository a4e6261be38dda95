package localnode

import (
	"context"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/node"
)

// Status returns the node's status.
func Status(ctx context.Context, t *cli.Terminal, file File) (s *node.Status, err error) {
	err = file.withNode(ctx, t, func(h *node.Controller) (err error) {
		s, err = h.Status(ctx)
		return err
	})
	return s, err
}

// FreshStatus is like Status, but first reviews an unsettled restore. A running node also scores
// its new outcomes.
func FreshStatus(ctx context.Context, t *cli.Terminal, file File) (s *node.Status, err error) {
	err = file.withNode(ctx, t, func(h *node.Controller) (err error) {
		s, err = h.FreshStatus(ctx)
		return err
	})
	return s, err
}

// SchemaChanges returns the table changes that wait for the node owner. It gives the coordinators
// the stated time to reply.
func SchemaChanges(
	ctx context.Context, t *cli.Terminal, file File, within time.Duration,
) (changes []node.SchemaChange, err error) {
	err = file.withNode(ctx, t, func(h *node.Controller) (err error) {
		ctx, cancel := context.WithTimeout(ctx, within)
		defer cancel()
		changes, err = h.SchemaChanges(ctx)
		return err
	})
	return changes, err
}

// ReviewRestore reports what a restored backup still lacks. See node.Node.ReviewRestore.
func (n Flag) ReviewRestore(
	ctx context.Context, t *cli.Terminal, confirm bool,
) (r *node.RestoreReport, err error) {
	const activity = "checking what the backup lacks"
	_, err = n.WithNode(ctx, t, activity, func(h *node.Controller) (err error) {
		r, err = h.ReviewRestore(ctx, confirm)
		return err
	})
	return r, err
}
