package upcmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/backupfile"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/privacy/seal"
)

// MoveCommand implements `choir node move`.
type MoveCommand struct {
	localnode.Flag
	cli.OutputFlag
	To         string `help:"The node's name on the new machine; names cannot be reused. Default: the invitation's name, or NAME-2." placeholder:"NAME" identifier:""`
	Token      string `help:"An invitation or token file for the new machine. Required unless you are an operator." placeholder:"FILE"`
	Out        string `help:"The move file. Default: NAME.move." placeholder:"FILE"`
	Passphrase string `name:"passphrase-file" help:"File (mode 0600) whose first line encrypts the move file. Default: print a random passphrase." placeholder:"FILE"`
	TrustLog   bool   `help:"With --to: replace a successor that was lost, and take the spent privacy budget from the audit log."`
	Finish     string `help:"Destroy the old rows, models and keys, and tell the coordinators. CODE is printed by choir join on the new machine." placeholder:"CODE"`
	Yes        bool   `help:"Do not ask for confirmation."`
}

// Help returns the detailed text for --help.
func (MoveCommand) Help() string {
	return `Permanently stops a node on this machine, and writes one encrypted file with its tables,
feedback, tombstones, privacy budget, policy, pins and pending orders. Copy the file to the new
machine, and pass it to choir join. The shop serves no predictions in between.

Run the command again if it was interrupted, or if the file is lost or has expired. The rows stay
here until you pass the new machine's confirmation code to --finish. See docs/how-to/machines.md.

Example: choir node move --node north`
}

// ChooseNode also counts the shops that shops.yaml no longer lists, because a move cannot be undone.
func (c *MoveCommand) ChooseNode(t *cli.Terminal) error {
	if shops, _ := c.LocalShops(); len(shops) > 1 {
		return usererr.Usage("this directory has several shops", "select one with --node NAME")
	}
	return c.Flag.ChooseNode(t)
}

// Run stops the node and writes its move file, or destroys the rows of a node that has moved.
func (c *MoveCommand) Run(ctx context.Context, t *cli.Terminal, version cli.Version) error {
	file, err := c.AllowMoved().ReadConfig()
	if err != nil {
		return err
	}
	c.Out = cmp.Or(c.Out, names.Display(file.Name)+".move")
	if c.Finish != "" {
		return c.finish(ctx, t, file)
	}
	lock, err := c.prepareOutput(t, file.Name)
	if err != nil {
		return err
	}
	settings, staying, err := settingsToMove(file)
	if err != nil {
		return err
	}
	m, err := planMove(ctx, t, file)
	if err != nil {
		return err
	}
	confirm := func() error { return c.confirm(t, m, staying) }
	if settings.Token, err = c.successorToken(ctx, t, version, m, confirm); err != nil {
		return err
	}
	m.To = c.To
	if !m.IsOutgoing() {
		begin := func(h *node.Controller) error { return h.BeginMove(ctx, *m) }
		if _, err := c.WithNode(ctx, t, "stopping", begin); err != nil {
			return err
		}
	}
	settings.unpin(m.Fingerprint)
	if err := c.write(ctx, t, file, settings, lock); err != nil {
		return usererr.WithHint(err, "the node has stopped and keeps its rows; fix the cause, and run "+
			"the same command again")
	}
	return c.printInstructions(t, m, lock)
}

// prepareOutput checks that the move file can be written, and returns the lock that encrypts it.
func (c *MoveCommand) prepareOutput(t *cli.Terminal, name string) (lock seal.Lock, err error) {
	const hint = "choose another file with --out"
	if h, _ := readMoveHeader(c.Out); h.From != name && cli.Exists(c.Out) {
		return lock, usererr.WithHint(
			fmt.Errorf("%s already exists and is not a move file of node %s", c.Out, name), hint)
	}
	probe, err := osfile.Scratch(filepath.Dir(c.Out), ".new-")
	if err != nil {
		return lock, usererr.WithHint(fmt.Errorf("write %s: %w", c.Out, err), hint)
	}
	defer probe.Close()
	lock = seal.Lock{Passphrase: strings.ToLower(rand.Text()), Work: t.ScryptWork}
	if c.Passphrase != "" {
		lock.Passphrase, err = cli.BackupPassphrase(t, c.Passphrase, true)
	}
	return lock, err
}

// planMove returns the node's unfinished move, or else a new one that has no successor yet.
func planMove(ctx context.Context, t *cli.Terminal, file localnode.File) (*node.Move, error) {
	if m, err := node.ReadMove(file.Dir); err != nil || m.KeepsRows() {
		return m, err
	}
	status, err := localnode.Status(ctx, t, file)
	if err != nil {
		return nil, err
	}
	m := &node.Move{From: file.Name, Fingerprint: status.Fingerprint}
	for _, s := range status.Sent {
		// Private jobs have no fixed sets, because their nodes send no exact evaluations.
		if s.Policy != mechanism.Plain && s.Mechanism == "none" && !slices.Contains(m.Regroup, s.Job) {
			m.Regroup = append(m.Regroup, s.Job)
		}
	}
	return m, nil
}

// confirm states what the move costs, and asks for confirmation unless the move has already begun.
func (c *MoveCommand) confirm(t *cli.Terminal, m *node.Move, staying []string) error {
	if m.IsOutgoing() {
		m.TrustLog = m.TrustLog || c.To != m.To && c.TrustLog
		if m.TrustLog && len(m.Regroup) > 0 {
			fmt.Fprint(t.Err, regroupAdvice(m))
		}
		if c.To == m.To || c.TrustLog {
			return nil
		}
		return usererr.WithHint(fmt.Errorf("node %s is already moving to %s", m.From, m.To),
			fmt.Sprintf("add --to %s; if that node is lost or its name is taken, add --trust-log", m.To))
	}
	if len(m.Regroup) > 0 {
		fmt.Fprintf(t.Err, "%s takes the place of %s in masked jobs and in its peers' pins. Do not "+
			"revoke %[2]s,\nor these jobs need a regrouping: %s.\n",
			c.To, m.From, strings.Join(m.Regroup, ", "))
	}
	if len(staying) > 0 {
		fmt.Fprintf(t.Err, "These settings describe this machine and do not move: %s.\n",
			strings.Join(staying, ", "))
	}
	return cli.Confirm(t, c.Yes, fmt.Sprintf("Permanently stop node %s here, and continue as %s on "+
		"the new machine?", m.From, c.To))
}

func regroupAdvice(m *node.Move) string {
	return fmt.Sprintf("The new node does not take the place of %s in fixed sets, which can stop the "+
		"releases of %s.\nAn operator must run this command, which explains what it reveals:\n"+
		"  choir job regroup --all\n", m.From, strings.Join(m.Regroup, ", "))
}

// write replaces the move file atomically.
func (c *MoveCommand) write(
	ctx context.Context, t *cli.Terminal, file localnode.File, settings moveSettings, lock seal.Lock,
) error {
	deps, err := file.Deps(t, slog.New(slog.DiscardHandler), "")
	if err != nil {
		return err
	}
	out := backupfile.WriteFlags{File: c.Out}
	return out.Write(stderrTerminal(t), cli.OutputFlag{}, func(w io.Writer) error {
		if err := json.NewEncoder(w).Encode(moveHeader{moveFormat, file.Name, c.To}); err != nil {
			return err
		}
		sealed, err := seal.SealStream(w, lock)
		if err != nil {
			return err
		}
		if err := json.NewEncoder(sealed).Encode(settings); err != nil {
			return err
		}
		if err := node.ExportMove(ctx, file.Config(), deps, c.To, sealed); err != nil {
			return err
		}
		return sealed.Close()
	})
}

func (c *MoveCommand) printInstructions(t *cli.Terminal, m *node.Move, lock seal.Lock) error {
	// Only choir join learns whether the successor has kept its place in the masked jobs.
	facts := map[string]any{"node": m.From, "successor": m.To, "file": c.Out, "regroup": []string{},
		"masked_jobs": append([]string{}, m.Regroup...)}
	if m.TrustLog && len(m.Regroup) > 0 {
		facts["regroup"] = m.Regroup
	}
	secret := "It asks for your passphrase."
	if c.Passphrase == "" {
		facts["passphrase"] = lock.Passphrase
		secret = "It asks for this passphrase. Do not send it together with the file:\n  " +
			lock.Passphrase
	}
	return c.PrintResult(t, t.Out, facts, "Node %s has stopped, and keeps its rows until %s confirms "+
		"the move.\nCopy %s to the new machine, and run this there while the coordinators are running:"+
		"\n  choir join %s\n%s", m.From, m.To, c.Out, cli.ShellQuote(filepath.Base(c.Out)), secret)
}

func (c *MoveCommand) finish(ctx context.Context, t *cli.Terminal, file localnode.File) error {
	deps, _ := file.Deps(t, slog.New(slog.DiscardHandler), "") // only the unused replies can fail
	err := node.FinishMoveAndReport(ctx, file.Config(), deps, c.Finish)
	recorded, text := err == nil, ", and the audit log records that"
	if errors.Is(err, node.ErrMoveNotRecorded) {
		text = ""
		fmt.Fprintf(t.Err, "choir: warning: %v\n", err)
	} else if err != nil {
		return err
	}
	if h, _ := readMoveHeader(c.Out); h.From == file.Name {
		if err := os.Remove(c.Out); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	fmt.Fprintln(t.Err, "data files, backups and other copies of the move file still contain the "+
		"rows; no confirmation covers them")
	return c.PrintResult(t, t.Out,
		map[string]any{"node": file.Name, "successor": file.MovedTo(), "recorded": recorded},
		"the rows, models and keys of node %s were destroyed on this machine%s", file.Name, text)
}
