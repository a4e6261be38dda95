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
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/data/dialects"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/present/format"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// JoinCommand implements `choir join`.
type JoinCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Invitation string `arg:"" help:"The invitation file from choir invite."`
	File       string `arg:"" optional:"" help:"A data file of this shop, to import right away."`
	Dir        string `help:"Directory for the node's configuration, keys and data. Default: a directory named after the node, next to the invitation." placeholder:"DIR"`
	rowsfile.Flags
}

// Help returns the detailed text for --help.
func (JoinCommand) Help() string {
	return `Enrols this machine in a federation, creates its table, and runs its node until you press Ctrl-C.
Run the same command again to restart the node. On this machine, choir data import and
choir predict then find the node without any flags.

The node serves the current release right away. Its rows are used for training from the job's next
run. To start that run early, run choir job continue in the directory of choir up.

The table expects the same number and date formats as the inviting shops. If this shop's formats
differ, pass the format options here together with its first file; the table stores them for later
imports.

The command also writes a systemd unit and prints how to install it.

Example: choir join east.invite east.csv`
}

// Run enrols this machine and runs its node until ctx is cancelled.
func (c *JoinCommand) Run(ctx context.Context, t *cli.Terminal, version cli.Version) error {
	if c.File == "" && c.Flags != (rowsfile.Flags{}) {
		return usererr.Usage("format options require a data file",
			"add the file to this command, or pass the options to choir data import later")
	}
	inv, err := readInvitation(c.Invitation)
	if err != nil {
		return err
	}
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
		if err := m.start(ctx, version); err != nil {
			return err
		}
		if err := c.fillTable(ctx, m); err != nil {
			return err
		}
		return c.printSummary(m)
	})
	if errors.Is(err, errLeft) {
		fmt.Fprintf(t.Err, "node %s has left the federation\n", m.Name)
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

// start enrols the node if necessary, and starts it.
func (m *member) start(ctx context.Context, version cli.Version) error {
	token, err := daemon.ReadToken(m.Token)
	if err != nil {
		return err
	}
	if err := m.prepareFolder(ctx); err != nil {
		return err
	}
	log, err := m.openLog()
	if err != nil {
		return err
	}
	deps, err := m.config.Deps(m.t, log, version)
	if err != nil {
		return err
	}
	m.progress.printf("connecting to %s", format.OneLine(strings.Join(token.Addresses, ", ")))
	if err := node.AwaitEnrolment(ctx, m.config.Config(), deps, token); err != nil {
		return joinError(err)
	}
	m.progress.printf("node %s is enrolled", m.Name)
	started := make(chan struct{})
	deps.Observe = m.observer(started, deps.Now)
	n, err := openNode(m.configPath(), &m.config, deps, m.t.Err)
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
// the configuration.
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
	if err := checkStopped(ctx, m.config); err != nil {
		return fmt.Errorf("node %s: %w", m.Name, err)
	}
	return nil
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

// invitedSchemaFile is the local copy of the invitation's schema. It is not called schema.yaml,
// because the user may already have a file of that name in the directory.
const invitedSchemaFile = "invited-schema.yaml"

// fillTable applies the invitation's schema if it has not been applied yet, and imports the data
// file.
func (c *JoinCommand) fillTable(ctx context.Context, m *member) error {
	flag := localnode.Flag{Config: m.configPath()}
	path := filepath.Join(m.dir, invitedSchemaFile)
	if had, _ := os.ReadFile(path); string(had) != m.Schema {
		pending := filepath.Join(m.dir, "pending-"+invitedSchemaFile)
		if err := seal.WriteFile(pending, []byte(m.Schema)); err != nil {
			return err
		}
		if err := setSchema(ctx, m.t, flag, pending, c.dialect(m.Dialect)); err != nil {
			return err
		}
		if err := osfile.Rename(pending, path); err != nil {
			return err
		}
	}
	if c.File == "" {
		return nil
	}
	m.progress.printf("importing %s", c.File)
	rows := tableimport.Command{Flag: flag, File: c.File, Flags: c.Flags, RefuseOverlap: true}
	err := rows.Run(ctx, stderrTerminal(m.t))
	if errors.Is(err, store.ErrOverlap) {
		return usererr.WithHint(err, "nothing was imported; run choir join without the data file, and "+
			"check the earlier imports with choir data list")
	}
	return err
}

// dialect returns a copy of the invitation's format options (d). It clears every option that the
// user has overridden with a flag, because the first import saves the flag's value in the node's
// table instead.
func (c *JoinCommand) dialect(d dialects.Dialect) *dialects.Dialect {
	if c.Separator != "" || c.Numbers != "" || c.DecimalComma {
		d.Separator, d.Numbers = "", ""
	}
	if c.Positive != "" {
		d.Negative = ""
	}
	for field, flag := range map[*string]string{&d.Dates: c.Dates, &d.Zone: c.Zone,
		&d.Encoding: c.Encoding, &d.Missing: c.Missing, &d.Positive: c.Positive} {
		if flag != "" {
			*field = ""
		}
	}
	return &d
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
	return c.PrintResult(m.t, m.t.Out, map[string]any{"name": m.Name, "config": m.configPath(),
		"url": urlOf(m.config), "model": m.Model, "unit": unit},
		"\nNode %s has joined, and serves predictions at %s. Its keys and data are in %s.\n%s\nThe "+
			"node runs until you press Ctrl-C. In a second terminal, you can run:\n  choir data import%s "+
			"FILE\n  choir predict%[5]s %s FILE > scored.csv\n\nThe node's rows are used for training "+
			"from the job's next run. To start that run now, run this in the directory of choir up:\n  "+
			"choir job continue %[7]s\n\nTo run the node as a service, press Ctrl-C, and %[8]s",
		m.Name, urlOf(m.config), m.dir, dialect, flag, m.Model, m.Job, install)
}
