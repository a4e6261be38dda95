package localnode

import (
	"context"
	"errors"

	"choir.example/node"
)

// connect connects to the node that is running in dir. If no node is running, it calls `open`
// instead and returns a nil controller.
//
// If `open` fails, connect tries to connect once more. The cause may be a node that is just
// starting, which locks its directory before it accepts connections.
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
