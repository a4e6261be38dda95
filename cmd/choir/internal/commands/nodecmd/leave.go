package nodecmd

import (
	"cmp"
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// leaveCommand is `choir node leave`.
type leaveCommand struct {
	localnode.Flag
	cli.OutputFlag
	Receipt  string `help:"Where to write the receipt. Default: NAME.receipt." placeholder:"FILE" type:"path"`
	KeepRows bool   `help:"Keep the rows, with their keys and what they have spent of their privacy budget."`
	Force    bool   `help:"Leave even if no coordinator gives a receipt."`
	Yes      bool   `help:"Leave. Without it the command only says what would happen."`
}

// Help is the text of --help.
func (leaveCommand) Help() string {
	return `Withdraws this node from its federation for good, whether it runs or not. The audit log records
the withdrawal, and no round invites the node again. The node then stops, and destroys its rows,
models and keys. choir audit verify checks the receipt offline. If the command is interrupted, run
it again. Leaving changes no trained model. See docs/how-to/retention.md.

Example: choir node leave --config n1.yaml --yes`
}

// Run withdraws the node.
func (c *leaveCommand) Run(ctx context.Context, t *cli.Terminal) error {
	file, err := c.ReadConfig()
	if err != nil {
		return err
	}
	left, err := node.HasLeft(file.Dir)
	switch {
	case err != nil:
	case left == nil:
		_, err = c.WithEraser(ctx, t, "leaving", func(h localnode.Eraser) error {
			return c.leave(ctx, h, file.Name)
		})
	case left.KeepRows != c.KeepRows:
		err = usererr.WithHint(fmt.Errorf("node %s has left already, with --keep-rows=%v", left.Node,
			left.KeepRows), "repeat the command as it was; choir data drop destroys kept rows")
	}
	if err != nil {
		return err
	}
	if left, err = node.FinishLeaving(ctx, file.Dir); err != nil {
		return usererr.WithHint(fmt.Errorf("the node has left, but its files are not all destroyed: %w",
			err), "run the command again")
	}
	return c.writeReceipt(t, left)
}

func (c *leaveCommand) leave(ctx context.Context, h localnode.Eraser, name string) error {
	if c.Yes {
		return h.Leave(ctx, node.Leaving{KeepRows: c.KeepRows, Force: c.Force})
	}
	what := "destroy its rows, models and keys"
	if c.KeepRows {
		what = "destroy its identity and models, and finish the erasures that officers have ordered"
	}
	return usererr.WithHint(fmt.Errorf("node %s would leave its federation for good, and %s",
		name, what),
		"add --yes if you are sure")
}

// writeReceipt writes the receipt, and says what has happened.
func (c *leaveCommand) writeReceipt(t *cli.Terminal, left *node.Left) error {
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
			return usererr.WithHint(fmt.Errorf("the node has left, but its receipt is not saved: %w", err),
				"run the command again with another --receipt")
		}
		all["receipt"], all["root"] = path, root
		text += fmt.Sprintf("\ncheck the receipt with: choir audit verify %s --root %s", path, root)
	}
	fmt.Fprintln(t.Err, "backups still hold the rows, and no trained model has changed; "+
		"disable the service that starts this node")
	return c.PrintResult(t, t.Out, all, "node %s has left; %s", left.Node, text)
}
