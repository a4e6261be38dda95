package localnode

import (
	"context"
	"crypto/rand"
	"errors"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/node"
)

// Status asks the running node, or reads the directory of a stopped one.
func Status(ctx context.Context, t *cli.Terminal, file File) (*node.Status, error) {
	control, err := node.Control(ctx, file.Dir)
	if err == nil {
		return control.Status(ctx)
	}
	if !errors.Is(err, node.ErrNotRunning) {
		return nil, err
	}
	n, err := openStopped(t, file)
	if err != nil {
		return nil, err
	}
	s, err := n.Status()
	return s, errors.Join(err, n.Close())
}

// openStopped opens the directory of a stopped node without any listener.
func openStopped(t *cli.Terminal, file File) (*node.Node, error) {
	log, _, err := daemon.LogKeys{Log: "text", Level: "error"}.Start(io.Discard)
	if err != nil {
		return nil, err
	}
	cfg, dial := file.Config(), daemon.DialOut
	if t.Dial != nil {
		dial = t.Dial
	}
	cfg.HTTP, cfg.Health = "", ""
	n, err := node.New(cfg, node.Deps{Log: log, Dial: dial, Now: clock.Now,
		Rand: rand.Reader, Keys: daemon.NewKeyring(t, file.UnsealKeys).Open, Trainer: file.Trainer,
		KeepTables: file.KeepTables})
	if cure := (*cli.Hinted)(nil); errors.As(err, &cure) {
		return nil, err
	}
	if err != nil {
		return nil, cli.WithHint(err,
			"is this the right node? Give its configuration with --config, or enrol a new node with "+
				"choir node --join-file")
	}
	return n, nil
}
