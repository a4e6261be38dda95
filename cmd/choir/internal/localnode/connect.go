package localnode

import (
	"context"
	"errors"

	"choir.example/node"
)

// connect connects to the node that is running in dir. If no node is running, it calls the open
// callback and returns a nil controller. If open fails, connect tries to connect once more, because
// a starting node locks its directory before it listens.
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
