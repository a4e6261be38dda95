package coordinatorcmd

import (
	"cmp"
	"context"
	"errors"
	"net"
	"runtime/debug"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/coordinator"
	"choir.example/internal/state"
	"choir.example/internal/usererr"
)

// runCommand implements `choir coordinator [run]`.
type runCommand struct {
	client.ContextFlag
	client.RootFlags
	Config    string   `help:"YAML configuration file; see docs/reference/configuration.md." required:"" placeholder:"FILE" type:"path"`
	Bootstrap bool     `help:"Create a federation, with its root key and the first operator's credential, and then run." xor:"how"`
	Join      string   `help:"Request to join a federation with the token in FILE, wait for an operator's approval, and then run. Use - to read the token from standard input. You can also pass the token itself, but other users of this machine can then see it in the process list." placeholder:"FILE" xor:"how"`
	Officers  []string `name:"officer-request" help:"With --bootstrap: add a privacy officer, using the officer's file from choir credential request. The certificate is written next to that file, and the officer's key is registered in the first audit record. Can be repeated." placeholder:"FILE" type:"path"`
	Operator  string   `help:"Name of the first operator. Default: your user name." placeholder:"NAME"`
}

// Help returns the detailed text for --help.
func (runCommand) Help() string {
	return `On the first start, pass --bootstrap or --join to create the coordinator's directory. After that,
--config is enough. Repeating --join is harmless: a coordinator that has already joined just starts.

SIGTERM stops the coordinator; a leader transfers leadership first. SIGHUP reloads the
configuration: a new log level takes effect immediately, and the log lists the changed settings that
require a restart. The environment variables CHOIR_NAME and CHOIR_ADDRESS override name and address
in the configuration, so that several coordinators can share one file.

Example: choir coordinator --bootstrap --config c1.yaml --root-key root.key`
}

// Run runs the coordinator until ctx is cancelled.
func (c *runCommand) Run(ctx context.Context, t *cli.Terminal, version cli.Version) error {
	if len(c.Officers) > 0 && !c.Bootstrap {
		return usererr.Usage("--officer-request requires --bootstrap",
			"to add an officer later, use choir credential create officer --request FILE")
	}
	file, err := coordinatorfile.Read(c.Config)
	if err != nil {
		return err
	}
	log, level, err := file.Start(t.Err)
	if err != nil {
		return err
	}
	log = log.With("coordinator", file.Name)
	cfg, deps := file.Config(), file.Deps(t, log, version)
	if !coordinator.Furnished(cfg.Dir) && (c.Bootstrap || c.Join != "") {
		// Start listening first. If the address is unusable, the command then fails before it
		// stores the address or sends it to the federation.
		if deps.Listener, err = net.Listen("tcp", cmp.Or(cfg.Listen, cfg.Address)); err != nil {
			return c.addHint(file, err)
		}
		// replica.Run closes the listener too, but this function may fail before it calls Run.
		defer deps.Listener.Close()
	}
	switch {
	case c.Bootstrap:
		err = c.FoundFederation(t, cfg, deps)
		debug.FreeOSMemory() // release the 256 MiB that scrypt used
	case c.Join != "":
		err = c.JoinFederation(ctx, cfg, deps)
		deps.Listener = nil // Join has closed it, so Run listens again
	}
	if err != nil {
		return c.addHint(file, err)
	}
	replica, err := coordinator.New(cfg, deps)
	if err != nil {
		return c.addHint(file, err)
	}
	daemon.ReloadOnHangup(ctx, log, level, file,
		func() (any, error) { return coordinatorfile.Read(c.Config) })
	log.Info("coordinator starting", "address", file.Address, "version", string(version))
	if err := replica.Run(ctx); err != nil {
		return c.addHint(file, err)
	}
	log.Info("coordinator stopped")
	return nil
}

// addHint adds a hint to a startup error. Where possible, it also adds the location of the faulty
// setting in the configuration file.
func (c *runCommand) addHint(file coordinatorfile.File, err error) error {
	if errors.Is(err, coordinator.ErrNoIdentity) {
		return usererr.WithHint(err,
			"on the first start, run choir coordinator with --bootstrap or --join TOKEN-FILE")
	}
	if errors.Is(err, state.ErrNewer) {
		return usererr.WithHint(err,
			"install the version of choir that the other coordinators run and start again; no data is lost")
	}
	return daemon.StartError(daemon.LocateError(c.Config, file, err))
}

// JoinFederation sends a join request and waits for an operator to approve it. It does nothing if
// the coordinator has already joined.
func (c *runCommand) JoinFederation(
	ctx context.Context, cfg coordinator.Config, deps coordinator.Deps,
) error {
	if coordinator.Furnished(cfg.Dir) {
		return nil
	}
	token, err := daemon.ReadToken(c.Join)
	if err != nil {
		return err
	}
	if err := token.Check(clock.Now()); err != nil {
		return daemon.JoinError(err)
	}
	if err := coordinator.Join(ctx, cfg, deps, token); err != nil {
		return daemon.JoinError(err)
	}
	deps.Log.Info("coordinator joined the federation")
	return nil
}
