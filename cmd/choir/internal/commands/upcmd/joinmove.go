package upcmd

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"google.golang.org/grpc/codes"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/present/format"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/privacy/seal"
)

// MoveFlags are the flags of `choir join` for a move file.
type MoveFlags struct {
	Passphrase string `name:"passphrase-file" help:"For a move file: a file (mode 0600) whose first line is the passphrase, or - for standard input. Default: prompt for it." placeholder:"FILE"`
}

// movedTokenFile keeps the token in the node's directory, so that restarts need no passphrase.
const movedTokenFile = "move.token"

const rewriteHint = "run choir node move on the old machine again, and copy the new file"

// joinMoved takes over from the node in a move file, and runs the successor until ctx is cancelled.
func (c *JoinCommand) joinMoved(
	ctx context.Context, t *cli.Terminal, version cli.Version, h moveHeader,
) error {
	if c.File != "" {
		return usererr.Usage("a move file already contains the shop's rows",
			"omit the data file; add new rows later with choir data import")
	}
	if c.DryRun || c.Peers != "" {
		return usererr.Usage("--dry-run and --peers apply only to an invitation",
			"omit them; a moved node keeps its policy and pins")
	}
	dir, err := filepath.Abs(cmp.Or(c.Dir, filepath.Join(filepath.Dir(c.Invitation), h.To)))
	if err != nil {
		return err
	}
	m := &member{t: t, invitation: invitation{Name: h.To}, dir: dir, progress: &progress{w: t.Err}}
	if err := m.prepareFolder(ctx); err != nil {
		return err
	}
	m.Token = filepath.Join(m.config.Dir, movedTokenFile)
	move, err := node.ReadMove(m.config.Dir)
	switch {
	case err != nil || move.IsOutgoing():
		return cmp.Or(err, move.Err())
	case move == nil && cli.Exists(filepath.Join(m.config.Dir, "keys")),
		move != nil && move.From != h.From:
		return usererr.WithHint(fmt.Errorf("%s already holds a node", dir),
			"choose another directory with --dir")
	case !move.HasArrived():
		if move, err = c.importMove(ctx, m); err != nil {
			return explainMoveError(err, h)
		}
	}
	// Later erasures cannot reach the rows in the file. Its header suffices to restart the node.
	header, _ := json.Marshal(h) // a struct of strings and numbers
	if err := seal.WriteFile(c.Invitation, append(header, '\n')); err != nil {
		fmt.Fprintf(t.Err, "choir: warning: %s still contains the rows: %v\n", c.Invitation, err)
	}
	err = m.supervisor.run(ctx, func(ctx context.Context) error {
		deps, err := m.enrol(ctx, version)
		if err != nil {
			return err
		}
		if err := m.start(ctx, deps); err != nil {
			return err
		}
		return c.printTakeover(m, move)
	})
	if errors.Is(err, errLeft) {
		fmt.Fprintln(t.Err, departure(m.config))
		return nil
	}
	return err
}

// departure says why a node has stopped permanently.
func departure(file localnode.File) string {
	if to := file.MovedTo(); to != "" {
		return fmt.Sprintf("node %s has moved to another machine, where it is named %s", file.Name, to)
	}
	return fmt.Sprintf("node %s has left the federation", file.Name)
}

// importMove applies the owner's settings, and then restores the node under those settings.
func (c *JoinCommand) importMove(ctx context.Context, m *member) (*node.Move, error) {
	file, err := os.Open(c.Invitation)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	settings, rest, err := c.decryptMove(m.t, bufio.NewReader(file))
	if err != nil {
		return nil, err
	}
	token, err := seal.ParseToken(settings.Token)
	if err != nil {
		return nil, err
	}
	kept, err := settings.apply(m.config)
	if err != nil {
		return nil, err
	}
	if len(kept) > 0 {
		m.progress.printf("these settings in %s replace the old node's: %s", m.configPath(),
			strings.Join(kept, ", "))
	}
	err = cmp.Or(osfile.MkdirAll(m.config.Dir), seal.WriteFile(m.Token, []byte(settings.Token)))
	if err != nil {
		return nil, err
	}
	if m.config, err = localnode.ReadConfig(m.configPath()); err != nil {
		return nil, err
	}
	deps, err := m.config.Deps(m.t, slog.New(warningHandler{progress: m.progress,
		hint: "check that the coordinators are running"}), "")
	if err != nil {
		return nil, err
	}
	m.progress.printf("enrolling at %s, and restoring the rows",
		format.OneLine(strings.Join(token.Addresses, ", ")))
	if err := node.ImportMove(ctx, m.config.Config(), deps, token, rest); err != nil {
		return nil, err
	}
	return node.ReadMove(m.config.Dir)
}

// decryptMove returns the settings in a move file, and a reader of the exported node.
func (c *JoinCommand) decryptMove(
	t *cli.Terminal, file *bufio.Reader,
) (s moveSettings, rest *bufio.Reader, err error) {
	if err := readJSONLine(file, &moveHeader{}); err != nil {
		return s, nil, err
	}
	if _, err := file.Peek(1); err != nil {
		return s, nil, usererr.WithHint(fmt.Errorf("%s has already been used", c.Invitation),
			"pass the directory of the node that used it with --dir")
	}
	var unlock seal.Unlock
	if c.Passphrase == "" {
		unlock.Passphrase, err = cli.AskPassphrase(t, "passphrase of the move file", false)
	} else {
		unlock.Passphrase, err = cli.ReadSecretLine("passphrase file", c.Passphrase)
	}
	if err != nil {
		return s, nil, err
	}
	plain, err := seal.OpenStream(file, unlock)
	if err != nil {
		return s, nil, err
	}
	rest = bufio.NewReader(plain)
	err = readJSONLine(rest, &s)
	return s, rest, err
}

func explainMoveError(err error, h moveHeader) error {
	switch {
	case hintOf(err) != "":
		return err
	case errors.Is(err, seal.ErrRecipient):
		return usererr.WithHint(errors.New("the passphrase is wrong"), "if it is lost, "+rewriteHint)
	case errors.Is(err, seal.ErrSealed), errors.Is(err, seal.ErrExpired):
		return usererr.WithHint(err, rewriteHint)
	case rpc.HasCode(err, codes.AlreadyExists), rpc.HasCode(err, codes.PermissionDenied):
		return usererr.WithHint(err, fmt.Sprintf("only one machine can become %s; if this one has "+
			"joined before, pass its directory with --dir. If the token is no longer valid, %s. If %[1]s "+
			"is lost or is another shop, also add --to NAME --trust-log", h.To, rewriteHint))
	}
	return daemon.EnrolError(err)
}

func (c *JoinCommand) printTakeover(m *member, move *node.Move) error {
	flag := c.saveDefaultNode(m)
	unit, install, err := m.writeUnit()
	if err != nil {
		return err
	}
	masks := ""
	switch masked := len(move.Regroup) > 0 || m.config.Policy.Peers != ""; {
	case masked && move.KeptPlace:
		move.Regroup = nil
		masks = "\nThe node keeps its place in masked jobs, and its peers' pins still hold.\n"
	case masked:
		masks = fmt.Sprintf("\nOwners who have pinned %s must replace its line in their peers file "+
			"with:\n  %s %s\n", move.From, move.Fingerprint, m.Name)
	}
	if len(move.Regroup) > 0 {
		masks += regroupAdvice(move) + "A node loses its place if it was revoked.\n"
	}
	if peers := m.config.Policy.Peers; peers != "" {
		masks += "This node's own pins are in " + peers + ".\n"
	}
	serves := "no predictions over HTTP"
	if m.config.HTTP != "" {
		serves = "predictions at " + m.config.URL()
	}
	return c.PrintResult(m.t, m.t.Out, map[string]any{"name": m.Name, "config": m.configPath(),
		"url": m.config.URL(), "unit": unit, "from": move.From, "code": move.Code,
		"fingerprint": move.Fingerprint, "regroup": append([]string{}, move.Regroup...)},
		"\nNode %s has taken over from %s, and serves %s. Its keys and data are in %s.\n"+
			"To destroy the rows on the old machine, repeat choir node move there with:\n  --finish %s\n%s"+
			"\nThe node runs until you press Ctrl-C. In a second terminal, you can run:\n  choir data "+
			"import%s FILE\n\nTo run the node as a service, press Ctrl-C, and %s",
		m.Name, move.From, serves, m.dir, move.Code, masks, flag, install)
}
