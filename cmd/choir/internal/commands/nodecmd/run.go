package nodecmd

import (
	"context"
	"errors"
	"os"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/rpc/dialer"
	"choir.example/internal/sealedfile"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// runCommand is `choir node [run]`.
type runCommand struct {
	client.ContextFlag
	Config string `help:"YAML configuration file; see docs/reference/configuration.md. Without it, all settings have their defaults." placeholder:"FILE" type:"path"`
	Join   string `name:"join-file" help:"Enrol with the token in FILE, then run. Use - to read the token from standard input." placeholder:"FILE"`
}

// Help returns the detailed text for --help.
func (runCommand) Help() string {
	return `Pass --join-file the first time, to enrol the node. An enrolled node resumes where it
stopped, with or without this flag. If no coordinator responds yet, the node waits until the token
expires. Enrolling also records the node's location in the context, so that choir data, predict and
feedback can find it. The node waits for a command that is using its data, such as an import.

SIGTERM stops the node; pending updates are sent after the next start. SIGHUP reloads the
configuration: a new log level takes effect immediately, and the log lists the changed settings that
require a restart. The environment variable CHOIR_NAME overrides name in the configuration, so that
many nodes can share one file.

Example: choir node --join-file n1.token --config n1.yaml`
}

// Run runs the node until ctx is cancelled.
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
	// If the proxy is unusable, log the error and continue. The node can still serve predictions.
	if err := dialer.CheckProxy(); err != nil {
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
	var n *node.Node
	waiting := func() { log.Info("waiting for a command that is using the node's data") }
	err = localnode.OpenWhenFree(ctx, cfg.Dir, waiting, func() (err error) {
		n, err = node.New(cfg, deps)
		return err
	})
	switch {
	case errors.Is(err, context.Canceled):
		log.Info("node has stopped")
		return nil
	case errors.Is(err, node.ErrNotEnrolled):
		return c.notEnrolledHint(err)
	case err != nil:
		return daemon.StartError(daemon.LocateError(c.Config, file, err))
	}
	defer func() { err = errors.Join(err, n.Close()) }()
	daemon.ReloadOnHangup(ctx, log, level, file,
		func() (any, error) { return localnode.ReadConfig(c.Config) })
	log.Info("node is starting", "predictions", n.Address(), "version", string(version))
	if err := n.Run(ctx); err != nil {
		return err
	}
	log.Info("node has stopped")
	return nil
}

// notEnrolledHint adds a hint to a "not enrolled" error. If the token file given by --join-file
// cannot be read, it returns that read error instead. The user may not have seen the read error
// yet, because Enrol ignores an unusable token file when the node appears to be enrolled.
func (c *runCommand) notEnrolledHint(err error) error {
	if _, missing := daemon.ReadToken(c.Join); c.Join != "" && missing != nil {
		return missing
	}
	return usererr.WithHint(err, "enrol it with a token: choir node --join-file TOKEN-FILE --config FILE")
}

// Enrol enrols the node. It does nothing if the node is already enrolled and the token file is
// missing or unusable.
func (c *runCommand) Enrol(ctx context.Context, cfg node.Config, deps node.Deps) error {
	token, err := daemon.ReadToken(c.Join)
	if err != nil {
		if !sealedfile.MirroredIn(cfg.Dir, "identity", nil).Exists() {
			return err
		}
		if !errors.Is(err, os.ErrNotExist) {
			deps.Log.Warn("ignoring the token file, because the node has an identity", "error", err)
		}
		return nil
	}
	if err := node.AwaitEnrolment(ctx, cfg, deps, token); err != nil {
		return daemon.EnrolError(err)
	}
	// A container's home directory is often unwritable, and the node does not need the context.
	if err := localnode.RememberConfig(c.ContextFlag, c.Config); err != nil {
		deps.Log.Warn("cannot record this node in the context; pass --config to its commands",
			"error", err)
	}
	return nil
}
