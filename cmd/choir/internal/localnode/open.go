package localnode

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/internal/reasons"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/privacy/seal"
)

// OpenData returns a controller for the node's tables, backups and privacy budget. It also works
// for a stopped node that is too damaged to start. The caller must call `done`.
func (n Flag) OpenData(
	ctx context.Context, t *cli.Terminal,
) (h *node.Controller, done func() error, err error) {
	file, err := n.ReadConfig()
	if err != nil {
		return nil, nil, err
	}
	if h, done, err = file.control(ctx, t, file.openData); err != nil {
		return nil, nil, err
	}
	// A move may have begun while this command waited for the directory's lock.
	if moved := n.checkNotMoved(file); moved != nil {
		return nil, nil, errors.Join(moved, done())
	}
	return h, done, nil
}

// WithNode calls f with a controller for the whole node, and returns the node's name. If f is slow,
// WithNode prints the text in `activity` as a progress message.
func (n Flag) WithNode(
	ctx context.Context, t *cli.Terminal, activity string, f func(*node.Controller) error,
) (name string, err error) {
	file, err := n.ReadConfig()
	if err != nil {
		return "", err
	}
	return file.Name, file.withNode(ctx, t, func(h *node.Controller) error {
		stages := cli.NewStages(t.Err, "node "+file.Name)
		stages.Begin(activity)
		defer stages.End()
		return f(h)
	})
}

func (f File) withNode(
	ctx context.Context, t *cli.Terminal, use func(*node.Controller) error,
) error {
	h, done, err := f.control(ctx, t, f.openNode)
	if err != nil {
		return err
	}
	return errors.Join(use(h), done())
}

// An opener opens a stopped node, or a part of it.
type opener func(context.Context, *cli.Terminal) (*node.Controller, error)

// control connects to the running node. If there is none, it calls `open`, and this process obeys
// the node's memory limit until `done` is called.
func (f File) control(
	ctx context.Context, t *cli.Terminal, open opener,
) (h *node.Controller, done func() error, err error) {
	waiting := func() { fmt.Fprintln(t.Err, "choir: waiting for another process that uses", f.Dir) }
	undo := func() {}
	h, err = connect(ctx, f.Dir, waiting, func() (*node.Controller, error) {
		undo()
		undo = f.LimitMemory()
		return open(ctx, t)
	})
	if err != nil {
		undo()
		return nil, nil, err
	}
	return h, func() error {
		defer undo()
		return h.Close()
	}, nil
}

// stoppedDeps returns the dependencies of a node that is opened only for a command.
func (f File) stoppedDeps(t *cli.Terminal, log slog.Handler) node.Deps {
	deps := node.Deps{Log: slog.New(log), Dial: daemon.DialViaProxy, Now: clock.Now,
		Rand: rand.Reader, Keys: daemon.NewKeyring(t, f.UnsealKeys).Open, Trainer: f.Trainer,
		KeepTables: f.KeepTables}
	if t.Dial != nil {
		deps.Dial = t.Dial
	}
	return deps
}

func (f File) openData(_ context.Context, t *cli.Terminal) (*node.Controller, error) {
	deps := f.stoppedDeps(t, slog.NewTextHandler(t.Err, nil)) // shows the progress of a migration
	unlock := deps.Keys
	deps.Keys = func(keys string) (*seal.Box, error) {
		if _, err := os.Stat(keys); err != nil {
			return nil, usererr.WithHint(fmt.Errorf("node directory not found: %w", err),
				"enrol the node first, or pass its configuration with --config")
		}
		return unlock(keys)
	}
	return node.OpenData(f.Config(), deps)
}

func (f File) openNode(ctx context.Context, t *cli.Terminal) (*node.Controller, error) {
	h, err := node.OpenStopped(f.Config(), f.stoppedDeps(t, slog.DiscardHandler))
	switch {
	case err == nil, errors.As(err, new(*usererr.Hinted)):
		return h, err
	case errors.Is(err, node.ErrNotEnrolled):
		return nil, notEnrolledError(ctx, f, err)
	}
	return nil, usererr.WithHint(err, wrongNodeHint)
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
		return usererr.WithHint(probeErr, "start the coordinators, or check the addresses and the "+
			"proxy; the node waits until its token expires")
	}
	return usererr.WithHint(err, "if the node was started with a token, it is still waiting for a "+
		"coordinator; see the node's log for the reason. Otherwise, "+wrongNodeHint)
}
