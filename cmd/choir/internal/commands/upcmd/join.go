package upcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"google.golang.org/grpc/codes"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/fedavg"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/present/format"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/privacy/seal"
)

// JoinCommand implements `choir join`.
type JoinCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Invitation string `arg:"" help:"The invitation file from choir invite, or a move file from choir node move."`
	File       string `arg:"" optional:"" help:"A data file of this shop, to import right away."`
	Dir        string `help:"Directory for the node's configuration, keys and data. Default: a directory named after the node, next to the invitation." placeholder:"DIR"`
	DryRun     bool   `help:"Only print the invitation's terms."`
	Peers      string `help:"Pin the other parties' keys: train only with the nodes whose fingerprints this file lists. You can write the file after joining." placeholder:"FILE"`
	KeepPolicy bool   `help:"Keep the policy in the node's configuration, although it is weaker than the invitation's. Restarts remember the answer."`
	rowsfile.Flags
	rowsfile.ExportsFlag
	MoveFlags
}

// Help returns the detailed text for --help.
func (JoinCommand) Help() string {
	return `Enrols this machine in a federation, creates its table, and runs its node until you press Ctrl-C.
Run the same command again to restart the node. On this machine, choir data import and
choir predict then find the node without any flags.

The command first prints the invitation's terms. If they promise secure aggregation or differential
privacy, it stores that protection as the node's policy, and the node refuses weaker jobs.

The node serves the current release right away. Its rows are used for training from the job's next
run.

The number and date formats are those in the invitation, or are detected if it has none. To override
them, pass the format options here together with the first file; the table stores them for later
imports.

The command also writes a systemd unit and prints how to install it.

Example: choir join east.invite east.csv`
}

// Run enrols this machine and runs its node until ctx is cancelled.
func (c *JoinCommand) Run(ctx context.Context, t *cli.Terminal, version cli.Version) error {
	if c.File == "" && (c.Flags != rowsfile.Flags{} || c.Exports != "") {
		return usererr.Usage("--exports and format options require a data file",
			"add the file to this command, or pass the options to choir data import later")
	}
	if h, ok := readMoveHeader(c.Invitation); ok {
		return c.joinMoved(ctx, t, version, h)
	}
	inv, err := readInvitation(c.Invitation)
	if err != nil {
		return err
	}
	stated, err := c.statement(inv)
	switch {
	case err != nil:
		return err
	case c.Exports == string(records.Complete) && stated.Policy.Protect == fedavg.ProtectExample:
		return usererr.WithHint(
			fmt.Errorf("--exports complete cannot be used with a private job: %w",
				errCompleteExports), "pass --exports orders or --exports rows")
	case c.DryRun && c.JSON():
		return cli.PrintJSON(t.Out, stated)
	case c.DryRun:
		_, err := fmt.Fprint(t.Out, stated)
		return err
	}
	fmt.Fprintln(t.Err, stated)
	// The invitation file contains a secret join token, so make it readable only by its owner. It
	// may have lost its permissions when it was sent by email. An error here is harmless, because
	// the token works only once.
	_ = osfile.Restrict(c.Invitation)
	dir, err := filepath.Abs(cmp.Or(c.Dir, filepath.Join(filepath.Dir(c.Invitation), inv.Name)))
	if err != nil {
		return err
	}
	m := &member{t: t, invitation: inv, dir: dir, progress: &progress{w: t.Err}}
	err = m.supervisor.run(ctx, func(ctx context.Context) error {
		if err := m.prepareFolder(ctx); err != nil {
			return err
		}
		if err := m.storePolicy(stated.Policy, c.KeepPolicy); err != nil {
			return err
		}
		deps, err := m.enrol(ctx, version)
		if err != nil {
			return err
		}
		// Import before starting the node, because a job may be waiting only for this node.
		if err := c.fillTables(ctx, m); err != nil {
			return err
		}
		if err := c.awaitPins(ctx, m); err != nil {
			return err
		}
		if err := m.start(ctx, deps); err != nil {
			return err
		}
		return c.printSummary(m)
	})
	if errors.Is(err, errLeft) {
		fmt.Fprintln(t.Err, departure(m.config))
		return nil
	}
	return err
}

// errLeft makes `choir join` exit after the node has left the federation. Exiting unlocks the
// node's directory, which `choir node leave` is waiting for.
var errLeft = errors.New("the node has left")

// member is a machine that joins the federation with an invitation.
type member struct {
	t *cli.Terminal
	invitation
	dir        string
	config     localnode.File
	supervisor supervisor
	progress   *progress
}

func (m *member) configPath() string { return filepath.Join(m.dir, "node.yaml") }

// enrol enrols the node if necessary, and returns what the node needs to start.
func (m *member) enrol(ctx context.Context, version cli.Version) (deps node.Deps, err error) {
	token, err := daemon.ReadToken(m.Token)
	if err != nil {
		return deps, err
	}
	log, err := m.openLog()
	if err != nil {
		return deps, err
	}
	if deps, err = m.config.Deps(m.t, log, version); err != nil {
		return deps, err
	}
	m.progress.printf("connecting to %s", format.OneLine(strings.Join(token.Addresses, ", ")))
	if err := node.AwaitEnrolment(ctx, m.config.Config(), deps, token); err != nil {
		return deps, joinError(err)
	}
	m.progress.printf("node %s is enrolled", m.Name)
	return deps, nil
}

// start starts the enrolled node, and waits until it is running.
func (m *member) start(ctx context.Context, deps node.Deps) error {
	started := make(chan struct{})
	deps.Observe = m.observer(started, deps.Now)
	var n *node.Node
	err := awaitNode(ctx, m.config, m.progress.w, func() (err error) {
		n, err = openNode(m.configPath(), &m.config, deps, m.t.Err)
		return err
	})
	if err != nil {
		return err
	}
	m.supervisor.closeOnExit(n)
	m.supervisor.spawn(ctx, func(ctx context.Context) error {
		defer m.config.LimitMemory()()
		if err := n.Run(ctx); err != nil || ctx.Err() != nil {
			return err
		}
		return errLeft
	})
	select {
	case <-started:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// prepareFolder creates the node's directory and configuration file if they do not exist, and reads
// the configuration. It waits until no command is using the node's data.
func (m *member) prepareFolder(ctx context.Context) (err error) {
	if err := osfile.MkdirAll(m.dir); err != nil {
		return usererr.WithHint(err, "choose another directory with --dir")
	}
	err = ignoreInGit(filepath.Join(m.dir, ".gitignore"),
		"# Keys and rows, which choir join keeps out of git.\n/node/\n")
	if err != nil {
		return err
	}
	err = ignoreInGit(filepath.Join(m.dir, ".gitignore"), "/"+joinLogFile+"*\n")
	if err != nil {
		return err
	}
	if err := writeNodeConfig(m.configPath(), "join", m.Name, "node"); err != nil {
		return err
	}
	if m.config, err = localnode.ReadConfig(m.configPath()); err != nil {
		return err
	}
	if m.config.Name != m.Name {
		return usererr.WithHint(fmt.Errorf("%s belongs to node %s, but the invitation is for %s", m.dir,
			m.config.Name, m.Name), "choose another directory with --dir")
	}
	if err := awaitNode(ctx, m.config, m.progress.w, func() error { return nil }); err != nil {
		return fmt.Errorf("node %s: %w", m.Name, err)
	}
	return daemon.MakePrivate(m.t, filepath.Join(m.config.Dir, "keys"))
}

// joinError adds a hint to an enrolment error. The hints refer to invitations instead of tokens.
func joinError(err error) error {
	switch {
	case rpc.HasCode(err, codes.AlreadyExists):
		return usererr.WithHint(err, "if this machine has joined before, pass its directory with "+
			"--dir; otherwise ask for an invitation with another name, because node names cannot be reused")
	case errors.Is(err, seal.ErrForeign):
		return daemon.EnrolError(err)
	case errors.Is(err, seal.ErrUnfitToken) || rpc.HasCode(err, codes.PermissionDenied):
		return usererr.WithHint(err, "an invitation expires and works for only one machine; ask the "+
			"operator to run choir invite NAME again. If this machine has joined before, pass its "+
			"directory with --dir")
	}
	return daemon.EnrolError(err)
}

// saveDefaultNode makes the joined node the default for this user's commands, and returns "" if
// that works. Otherwise it returns the --config flag that the user must pass to select the node.
func (c *JoinCommand) saveDefaultNode(m *member) (flag string) {
	flag = " --config " + cli.ShellQuote(m.configPath())
	if folder, err := upfolder.Find(); err != nil || folder != "" && c.Context == "" {
		// Inside a directory that belongs to `choir up`, commands use one of that directory's shops
		// by default. The user must therefore pass --config to select the node that has just
		// joined.
		return flag
	}
	if err := localnode.RememberConfig(c.ContextFlag, m.configPath()); err != nil {
		return flag
	}
	defaultNode, err := localnode.Flag{ContextFlag: c.ContextFlag, Config: os.Getenv("CHOIR_NODE")}.
		ReadConfig()
	if err != nil || defaultNode.Dir != m.config.Dir {
		return flag
	}
	return ""
}

func (c *JoinCommand) printSummary(m *member) error {
	flag := c.saveDefaultNode(m)
	unit, install, err := m.writeUnit()
	if err != nil {
		return err
	}
	dialect := ""
	if flags := m.Dialect.String(); flags != "" && c.File == "" {
		dialect = "The first file is expected to have these format options: " + flags + "\n"
	}
	table, _ := m.table() // without a schema, the example is the general one
	early, allTables := "", ""
	if len(m.MoreJobs) > 0 {
		allTables = " --all-tables"
	}
	if m.config.Policy == (node.Policy{}) { // protected jobs keep to their schedule
		early = " An operator can start that run early:\n  choir job continue " + m.Job
	}
	compare := fmt.Sprintf("  choir node compare%s %s", flag, m.Model)
	if table.Problem() == schemas.Texts { // only a trainer can run such a model
		compare = fmt.Sprintf("\nThe job needs a trainer in %s; see %s.", m.configPath(),
			schemas.LanguageGuide)
	}
	return c.PrintResult(m.t, m.t.Out, map[string]any{"name": m.Name, "config": m.configPath(),
		"url": m.config.URL(), "model": m.Model, "unit": unit},
		"\nNode %s has joined, and serves predictions at %s. Its keys and data are in %s.\n%s\nThe "+
			"node runs until you press Ctrl-C. In a second terminal, you can run:\n  choir data import%s "+
			"FILE%[9]s\n  choir predict%[5]s %s %[10]s\n%[11]s\n\nThe "+
			"node's rows are used for training from the job's next run.%[7]s\n\nTo run the node as a "+
			"service, press Ctrl-C, and %[8]s",
		m.Name, m.config.URL(), m.dir, dialect, flag, m.Model, early, install, allTables,
		predictArguments(table), compare)
}
