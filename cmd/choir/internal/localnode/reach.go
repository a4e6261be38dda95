package localnode

import (
	"context"
	"errors"

	"choir.example/node"
)

// reach connects to the node that runs in a directory. If there is none, it calls open, and returns
// nil. A node that starts holds its directory before it listens, so one is looked for again after
// open has waited in vain.
func reach(ctx context.Context, dir string, open func() error) (*node.Controller, error) {
	control, err := node.Control(ctx, dir)
	if !errors.Is(err, node.ErrNotRunning) {
		return control, err
	}
	if err = open(); err == nil {
		return nil, nil
	}
	if started, again := node.Control(ctx, dir); again == nil {
		return started, nil
	}
	return nil, err
}
