package localnode

import (
	"context"
	"errors"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/node"
	"choir.example/node/store"
)

// Eraser is the set of methods that find and erase rows. It is implemented by node.Controller for a
// running node, and by node.Node for a stopped one.
type Eraser interface {
	ShowOwner(ctx context.Context, id string) (*store.Owned, error)
	EraseOwner(ctx context.Context, id string) (*store.Owned, error)
	EraseOwnerless(ctx context.Context, confirm bool) (*store.Owned, error)
	LiftTombstone(ctx context.Context, id string, earlier bool) (*store.Tombstone, error)
	Expire(ctx context.Context, confirm bool) ([]store.Expiry, error)
	Erasures(ctx context.Context) ([]node.Erasure, error)
	CancelErasures(ctx context.Context, orders []uint64) ([]node.Erasure, error)
	ReviewRestore(ctx context.Context, confirm bool) (*node.RestoreReport, error)
	Leave(ctx context.Context, how node.Leaving) error
	BeginMove(ctx context.Context, m node.Move) error
}

// WithEraser calls f with the node's Eraser, and returns the node's name. If f is slow, WithEraser
// prints the text in `activity` as a progress message.
func (n Flag) WithEraser(
	ctx context.Context, t *cli.Terminal, activity string, f func(Eraser) error,
) (name string, err error) {
	file, err := n.ReadConfig()
	if err != nil {
		return "", err
	}
	var stopped *node.Node
	control, err := connect(ctx, file.Dir, func() (err error) {
		stopped, err = openStopped(ctx, t, file)
		return err
	})
	if err != nil {
		return "", err
	}
	var h Eraser = control
	if control == nil {
		h = stopped
		defer func() { err = errors.Join(err, stopped.Close()) }()
	}
	stages := cli.NewStages(t.Err, "node "+file.Name)
	stages.Begin(activity)
	defer stages.End()
	return file.Name, f(h)
}

// ReviewRestore calls node.Node.ReviewRestore on the running or stopped node.
func (n Flag) ReviewRestore(
	ctx context.Context, t *cli.Terminal, confirm bool,
) (r *node.RestoreReport, err error) {
	_, err = n.WithEraser(ctx, t, "checking what the backup lacks", func(h Eraser) (err error) {
		r, err = h.ReviewRestore(ctx, confirm)
		return err
	})
	return r, err
}
