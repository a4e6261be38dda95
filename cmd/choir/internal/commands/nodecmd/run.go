package nodecmd

import (
	"context"
	"errors"
	"os"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/rpc/tunnel"
	"choir.example/internal/sealedfile"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// runCommand is `choir node [run]`.
type runCommand struct {
	client.ContextFlag
	Config string `help:"Configuration, YAML. docs/reference/configuration.md explains the keys. Default: all keys have their defaults." placeholder:"FILE" type:"path"`
	Join   string `name:"join-file" help:"Enrol with the token in FILE, then run. - reads it from standard input." placeholder:"FILE"`
}

// Help is the text of --help.
func (runCommand) Help() string {
	return `Give --join-file once, to enrol the node. An enrolled node continues where it was, with or without
it. If no coordinator answers yet, the node waits for one until the token expires. Enrolling also
stores in the context where the node is, so that choir data, predict and feedback find it.

SIGTERM stops the node; it sends unfinished updates after the next start. SIGHUP reads the
configuration again: a new log level takes effect at once, and the log names the keys that need a
restart. If CHOIR_NAME is set in the environment, it replaces name in the configuration, so that
many nodes can share one file.

Example: choir node --join-file n1.token --config n1.yaml`
}

// Run runs the node until it is told to stop.
func (c *runCommand) Run(ctx context.Context, t *cli.Terminal, version cli.Version) (err error) {
	file, err := localnode.ReadConfig(c.Config)
	if err != nil {
		return err
	}
	log, level, err := file.Start(t.Err)
	if err != nil {
		return err
	}
	log = log.With("node", file.Name)
	if err := tunnel.Check(); err != nil { // predictions do not need the proxy, so the node starts
		log.Error("the proxy cannot be used", "error", err)
	}
	cfg := file.Config()
	deps, err := file.Deps(t, log, version)
	if err != nil {
		return err
	}
	defer file.LimitMemory()()
	if c.Join != "" {
		switch err := c.Enrol(ctx, cfg, deps); {
		case ctx.Err() != nil:
			log.Info("node has stopped")
			return nil
		case err != nil:
			return daemon.StartError(daemon.LocateError(c.Config, file, err))
		}
	}
	n, err := node.New(cfg, deps)
	if err != nil {
		if errors.Is(err, node.ErrNotEnrolled) {
			return c.notEnrolledHint(err)
		}
		return daemon.StartError(daemon.LocateError(c.Config, file, err))
	}
	defer func() { err = errors.Join(err, n.Close()) }()
	daemon.ReloadOnHangup(ctx, log, level, file,
		func() (any, error) { return localnode.ReadConfig(c.Config) })
	log.Info("node starts", "predictions", n.Address(), "version", string(version))
	if err := n.Run(ctx); err != nil {
		return err
	}
	log.Info("node has stopped")
	return nil
}

// notEnrolledHint adds a hint. If --join-file was given, the error is that its file is missing:
// Enrol ignores that for enrolled nodes.
func (c *runCommand) notEnrolledHint(err error) error {
	if _, missing := daemon.ReadToken(c.Join); c.Join != "" && missing != nil {
		return missing
	}
	return usererr.WithHint(err, "enrol it with a token: choir node --join-file TOKEN-FILE --config FILE")
}

// Enrol enrols the node. It does nothing if the node is enrolled and the token's file is gone.
func (c *runCommand) Enrol(ctx context.Context, cfg node.Config, deps node.Deps) error {
	token, err := daemon.ReadToken(c.Join)
	if err != nil {
		if errors.Is(err, os.ErrNotExist) && sealedfile.MirroredIn(cfg.Dir, "identity", nil).Exists() {
			return nil
		}
		return err
	}
	if err := node.AwaitEnrolment(ctx, cfg, deps, token); err != nil {
		return daemon.EnrolError(err)
	}
	return localnode.RememberConfig(c.ContextFlag, c.Config)
}
