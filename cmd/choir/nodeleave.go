package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/node"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// nodeLeave is `choir node leave`.
type nodeLeave struct {
	nodeFlag
	cli.OutputFlag
	Receipt  string `help:"Where to write the receipt. Default: NAME.receipt." placeholder:"FILE" type:"path"`
	KeepRows bool   `help:"Keep the rows, with their keys and what they have spent of their privacy budget."`
	Force    bool   `help:"Leave even if no coordinator gives a receipt."`
	Yes      bool   `help:"Leave. Without it the command only says what would happen."`
}

// Help is the text of --help.
func (nodeLeave) Help() string {
	return `Withdraws this node from its federation for good, whether it runs or not. The audit log records
the withdrawal, and no round invites the node again. The node then stops, and destroys its rows,
models and keys. choir audit verify checks the receipt offline. If the command is interrupted, run
it again. Leaving changes no trained model. See docs/how-to/retention.md.

Example: choir node leave --config n1.yaml --yes`
}

// Run withdraws the node.
func (c *nodeLeave) Run(ctx context.Context, t *cli.Terminal) error {
	file, err := c.file()
	if err != nil {
		return err
	}
	left, err := node.HasLeft(file.Dir)
	switch {
	case err != nil:
	case left == nil:
		_, err = c.withForgetter(ctx, t, "leaving", func(h forgetter) error {
			return c.leave(ctx, h, file.Name)
		})
	case left.KeepRows != c.KeepRows:
		err = cli.WithHint(fmt.Errorf("node %s has left already, with --keep-rows=%v", left.Node,
			left.KeepRows), "repeat the command as it was; choir data drop destroys kept rows")
	}
	if err != nil {
		return err
	}
	if left, err = node.FinishLeaving(ctx, file.Dir); err != nil {
		return cli.WithHint(fmt.Errorf("the node has left, but its files are not all destroyed: %w",
			err), "run the command again")
	}
	return c.report(t, left)
}

func (c *nodeLeave) leave(ctx context.Context, h forgetter, name string) error {
	if c.Yes {
		return h.Leave(ctx, node.Leaving{KeepRows: c.KeepRows, Force: c.Force})
	}
	what := "destroy its rows, models and keys"
	if c.KeepRows {
		what = "destroy its identity and models, and finish the erasures that officers have ordered"
	}
	return cli.WithHint(fmt.Errorf("node %s would leave its federation for good, and %s", name, what),
		"add --yes if you are sure")
}

// report writes the receipt, and says what has happened.
func (c *nodeLeave) report(t *cli.Terminal, left *node.Left) error {
	all := map[string]any{"node": left.Node, "kept_rows": left.KeepRows, "receipt": nil}
	text := "its rows, models and keys are destroyed"
	if left.KeepRows {
		text = "its identity and models are destroyed; its rows stay"
	}
	if r, err := audit.DecodeWithdrawalReceipt(left.Receipt); err != nil {
		text += "\nthere is no receipt, and the coordinators may not know: ask an operator for " +
			"choir cluster revoke " + left.Node
	} else {
		path, root := cmp.Or(c.Receipt, left.Node+".receipt"), seal.Fingerprint(r.Root)
		if err := seal.WriteFile(path, left.Receipt); err != nil {
			return cli.WithHint(fmt.Errorf("the node has left, but its receipt is not saved: %w", err),
				"run the command again with another --receipt")
		}
		all["receipt"], all["root"] = path, root
		text += fmt.Sprintf("\ncheck the receipt with: choir audit verify %s --root %s", path, root)
	}
	fmt.Fprintln(t.Err, "backups still hold the rows, and no trained model has changed; "+
		"disable the service that starts this node")
	return c.Tell(t, t.Out, all, "node %s has left; %s", left.Node, text)
}

// readReceipt returns a file if it is the receipt of a withdrawal. It leaves a pipe unread.
func readReceipt(path string) (file []byte, ok bool) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil, false
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, false
	}
	defer f.Close()
	file, _ = io.ReadAll(io.LimitReader(f, 1<<20)) // a cut file does not decode
	return file, strings.HasPrefix(string(file), audit.WithdrawalMagic)
}

// verifyReceipt is `choir audit verify` for the receipt of a withdrawal.
func (c *verifyCommand) verifyReceipt(t *cli.Terminal, file []byte, root string) error {
	if root == "" {
		return cli.WithHint(errors.New("nothing shows which federation the receipt is from"),
			"give the root's fingerprint with --root")
	}
	var w *audit.Withdrawn
	r, err := audit.DecodeWithdrawalReceipt(file)
	if err == nil {
		w, err = r.Verify(root)
	}
	if err != nil {
		return cli.WithHint(fmt.Errorf("%s does not verify: %w", c.Bundle, err),
			"give the fingerprint of the root at the time when the node left")
	}
	var names []string
	for _, one := range r.Coordinators {
		names = append(names, one.Name)
	}
	at := time.UnixMilli(w.TimeMS).UTC().Format(time.RFC3339)
	return cli.OutputFlag{Output: c.Output}.Tell(t, t.Out, map[string]any{"ok": true, "node": w.Node,
		"cluster": w.Cluster, "time": at, "record": r.Proof.Leaf, "coordinators": names},
		"ok: node %s withdrew from federation %s at %s by its own clock\n"+
			"that is record %d of a log that a majority of these coordinators signed: %s", w.Node,
		w.Cluster, at, r.Proof.Leaf, strings.Join(names, ", "))
}
