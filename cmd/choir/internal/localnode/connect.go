package localnode

import (
	"context"
	"errors"

	"choir.example/node"
)

// connect connects to the node that runs in a directory. If there is none, it calls open, and
// returns nil. A node that starts holds its directory before it listens, so one is looked for again
// after open has waited in vain.
func connect(ctx context.Context, dir string, open func() error) (*node.Controller, error) {
	control, err := node.Control(ctx, dir)
	if !errors.Is(err, node.ErrNotRunning) {
		return control, err
	}
	if err = open(); err == nil {
		return nil, nil
	}
	if started, retryErr := node.Control(ctx, dir); retryErr == nil {
		return started, nil
	}
	return nil, err
}
