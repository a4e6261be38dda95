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

// JoinCommand is `choir join`.
type JoinCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Invitation string `arg:"" help:"The file that choir invite has written."`
	File       string `arg:"" optional:"" help:"A file of this shop's rows, to import at once."`
	Dir        string `help:"The folder for the node's configuration, keys and rows. Default: the node's name, beside the invitation." placeholder:"DIR"`
	rowsfile.Flags
}

// Help is the text of --help.
func (JoinCommand) Help() string {
	return `Enrols this machine, makes its table, and runs its node until Ctrl-C. The same command
goes on where it was. The node serves the present release at once, and its rows count from the job's
next run, which choir job continue begins at once in the folder of choir up. choir data import and
choir predict need no flags on this machine.

The table expects numbers and dates as the inviting shops write them. If this shop's differ, give
the flags here, with its first file; the table remembers them. The command also writes a unit for
systemd, and says how to install it.

Example: choir join east.invite east.csv`
}

// Run enrols this machine and runs its node until ctx ends.
func (c *JoinCommand) Run(ctx context.Context, t *cli.Terminal, version cli.Version) error {
	if c.File == "" && c.Flags != (rowsfile.Flags{}) {
		return usererr.Usage("flags about rows need a file of rows", "give them to choir data import")
	}
	inv, err := readInvitation(c.Invitation)
	if err != nil {
		return err
	}
	_ = osfile.Restrict(c.Invitation) // mail does not keep its mode; enrolling uses it up anyway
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

// errLeft ends choir join, because choir node leave waits for the node's directory.
var errLeft = errors.New("the node has left")

// member is a machine that has joined by an invitation.
type member struct {
	t *cli.Terminal
	invitation
	dir        string
	config     localnode.File
	supervisor supervisor
	progress   *progress
}

func (m *member) configPath() string { return filepath.Join(m.dir, "node.yaml") }

// start enrols the node unless it is enrolled, and runs it.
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
	deps.Observe = m.observer(started)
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

// prepareFolder writes the configuration unless it is there, and reads it.
func (m *member) prepareFolder(ctx context.Context) (err error) {
	if err := osfile.MkdirAll(m.dir); err != nil {
		return usererr.WithHint(err, "name another folder with --dir")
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
		return usererr.WithHint(fmt.Errorf("%s belongs to node %s, and the invitation is for %s", m.dir,
			m.config.Name, m.Name), "name another folder with --dir")
	}
	if err := checkStopped(ctx, m.config); err != nil {
		return fmt.Errorf("node %s: %w", m.Name, err)
	}
	return nil
}

// joinError gives an error of enrolment the cure for a machine that was invited.
func joinError(err error) error {
	switch {
	case rpc.HasCode(err, codes.AlreadyExists):
		return usererr.WithHint(err, "if this machine has joined before, name its folder with --dir; "+
			"otherwise ask for an invitation with another name, because names are not reused")
	case errors.Is(err, seal.ErrForeign):
		return daemon.EnrolError(err)
	case errors.Is(err, seal.ErrUnfitToken) || rpc.HasCode(err, codes.PermissionDenied):
		return usererr.WithHint(err, "an invitation admits one machine, for some days; ask for a new one: "+
			"choir invite NAME. If this machine has joined before, name its folder with --dir")
	}
	return daemon.EnrolError(err)
}

// invitedSchemaFile is the copy of the schema that the table got from an invitation. It is not
// called schema.yaml, because the folder may have its owner's file of that name.
const invitedSchemaFile = "invited-schema.yaml"

// fillTable sets the invitation's schema, unless it has done so before, and imports the file.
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
		return usererr.WithHint(err, "nothing was imported; join without the file, and see choir data list")
	}
	return err
}

// dialect returns the invitation's without what the flags say otherwise, so that the table
// remembers the flags at once.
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

// saveDefaultNode makes the node the one that this user's commands mean. It returns the flag that
// they need if they mean another.
func (c *JoinCommand) saveDefaultNode(m *member) (flag string) {
	flag = " --config " + cli.ShellQuote(m.configPath())
	if folder, err := upfolder.Find(); err != nil || folder != "" && c.Context == "" {
		return flag // there commands mean the folder's shops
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
		dialect = "Its first file is expected to be written as: " + flags + "\n"
	}
	return c.PrintResult(m.t, m.t.Out, map[string]any{"name": m.Name, "config": m.configPath(),
		"url": urlOf(m.config), "model": m.Model, "unit": unit},
		"\nNode %s has joined, and answers at %s. Its keys and rows are in %s.\n%s"+
			"\nThis runs until Ctrl-C. In a second terminal:\n"+
			"  choir data import%s FILE\n  choir predict%[5]s %s FILE > scored.csv\n"+
			"\nIts rows count from the job's next run. To begin that now, in the folder of choir up:\n"+
			"  choir job continue %[7]s\n"+
			"\nTo make it a service, press Ctrl-C, and %[8]s",
		m.Name, urlOf(m.config), m.dir, dialect, flag, m.Model, m.Job, install)
}
