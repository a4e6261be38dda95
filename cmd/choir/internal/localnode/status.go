package localnode

import (
	"context"
	"crypto/rand"
	"errors"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/internal/reasons"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// Status returns the node's status. It queries a running node, or reads the directory of a stopped
// one.
func Status(ctx context.Context, t *cli.Terminal, file File) (*node.Status, error) {
	return status(ctx, t, file, false)
}

// FreshStatus is like Status, but first reviews an unsettled restore. A running node also scores
// its new outcomes.
func FreshStatus(ctx context.Context, t *cli.Terminal, file File) (*node.Status, error) {
	return status(ctx, t, file, true)
}

func status(ctx context.Context, t *cli.Terminal, file File, fresh bool) (*node.Status, error) {
	var n *node.Node
	control, err := connect(ctx, file.Dir, func() (err error) {
		n, err = openStopped(ctx, t, file)
		return err
	})
	if err != nil {
		return nil, err
	}
	switch {
	case control != nil && fresh:
		return control.FreshStatus(ctx)
	case control != nil:
		return control.Status(ctx)
	case fresh:
		_, _ = n.ReviewRestore(ctx, false) // after an error, the alert stays
	}
	s, err := n.Status()
	return s, errors.Join(err, n.Close())
}

// openStopped opens the directory of a stopped node without opening any ports.
func openStopped(ctx context.Context, t *cli.Terminal, file File) (*node.Node, error) {
	log, _, err := daemon.LogKeys{Log: "text", Level: "error"}.Start(io.Discard)
	if err != nil {
		return nil, err
	}
	cfg, dial := file.Config(), daemon.DialViaProxy
	if t.Dial != nil {
		dial = t.Dial
	}
	cfg.HTTP, cfg.GRPC, cfg.Health, cfg.Metrics = "", "", "", node.DefaultConfig().Metrics
	n, err := node.New(cfg, node.Deps{Log: log, Dial: dial, Now: clock.Now,
		Rand: rand.Reader, Keys: daemon.NewKeyring(t, file.UnsealKeys).Open, Trainer: file.Trainer,
		KeepTables: file.KeepTables})
	if hint := (*usererr.Hinted)(nil); errors.As(err, &hint) {
		return nil, err
	}
	if errors.Is(err, node.ErrNotEnrolled) {
		return nil, notEnrolledError(ctx, file, err)
	}
	if err != nil {
		return nil, usererr.WithHint(err, wrongNodeHint)
	}
	return n, nil
}

const wrongNodeHint = "check that this is the right node: pass its configuration with --config, " +
	"or enrol a new node with choir node --join-file"

// notEnrolledError adds a hint to err, which reports that a node is not enrolled. The node may be
// running and still waiting for a coordinator to enrol it. Such a node has no control socket yet,
// so notEnrolledError tries to detect it through its health check address.
func notEnrolledError(ctx context.Context, file File, err error) error {
	silent := &cli.Terminal{Out: io.Discard}
	probeErr := daemon.AliveFlag{}.Probe(ctx, silent, "node "+file.Name, file.Health)
	if errors.Is(probeErr, reasons.AwaitsEnrolment) {
		return usererr.WithHint(probeErr, "start the coordinators, or check the addresses and the proxy; the "+
			"node waits until its token expires")
	}
	return usererr.WithHint(err, "if the node was started with a token, it is still waiting for a "+
		"coordinator; see the node's log for the reason. Otherwise, "+wrongNodeHint)
}
