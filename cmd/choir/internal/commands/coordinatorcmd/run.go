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
	"choir.example/coordinator/state"
	"choir.example/internal/usererr"
)

// runCommand is `choir coordinator [run]`.
type runCommand struct {
	client.ContextFlag
	client.RootFlags
	Config    string   `help:"Configuration, YAML. docs/reference/configuration.md explains the keys." required:"" placeholder:"FILE" type:"path"`
	Bootstrap bool     `help:"Found a federation: make the root key and the first operator's credential, then run." xor:"how"`
	Join      string   `help:"Join a federation with the token in FILE: ask to join, wait until an operator approves, then run. - reads the token from standard input. You can also give the token itself, but others on this machine can then read it in the process list." placeholder:"FILE" xor:"how"`
	Officers  []string `name:"officer-request" help:"With --bootstrap: a request from choir credential request, for an officer. The certificate is written beside it, and the audit log's first record pins the key. Repeat it for several officers." placeholder:"FILE" type:"path"`
	Operator  string   `help:"Name of the first operator. Default: your user name." placeholder:"NAME"`
}

// Help is the text of --help.
func (runCommand) Help() string {
	return `Give --bootstrap or --join once, to make the coordinator's directory; later start it with --config
alone. You may repeat --join: a coordinator that has joined continues where it was.

SIGTERM stops the coordinator; if it leads, it hands leadership over first. SIGHUP reads the
configuration again: a new log level takes effect at once, and the log names the keys that need a
restart. If CHOIR_NAME and CHOIR_ADDRESS are set in the environment, they replace name and address
in the configuration, so that several coordinators can share one file.

Example: choir coordinator --bootstrap --config c1.yaml --root-key root.key`
}

// Run runs the coordinator until it is told to stop.
func (c *runCommand) Run(ctx context.Context, t *cli.Terminal, version cli.Version) error {
	if len(c.Officers) > 0 && !c.Bootstrap {
		return usererr.Usage("--officer-request goes with --bootstrap",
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
		// Listen before anything is written or sent that fixes the address.
		if deps.Listener, err = net.Listen("tcp", cmp.Or(cfg.Listen, cfg.Address)); err != nil {
			return c.addHint(file, err)
		}
		defer deps.Listener.Close() // Run closes it, unless something fails before
	}
	switch {
	case c.Bootstrap:
		err = c.FoundFederation(t, cfg, deps)
		debug.FreeOSMemory() // gives back 256 MiB of scrypt
	case c.Join != "":
		err = c.JoinFederation(ctx, cfg, deps)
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
	log.Info("coordinator starts", "address", file.Address, "version", string(version))
	if err := replica.Run(ctx); err != nil {
		return c.addHint(file, err)
	}
	log.Info("coordinator has stopped")
	return nil
}

// addHint adds the file, the line and a hint to an error.
func (c *runCommand) addHint(file coordinatorfile.File, err error) error {
	if errors.Is(err, coordinator.ErrNoIdentity) {
		return usererr.WithHint(err,
			"start it the first time with choir coordinator --bootstrap or --join TOKEN-FILE")
	}
	if errors.Is(err, state.ErrNewer) {
		return usererr.WithHint(err,
			"install the version that the other coordinators run and start again; no data is lost")
	}
	return daemon.StartError(daemon.LocateError(c.Config, file, err))
}

// JoinFederation asks to join and waits for the approval. It does nothing if the coordinator has
// joined before.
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
	deps.Log.Info("this coordinator has joined")
	return nil
}
