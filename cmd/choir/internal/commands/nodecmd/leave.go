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
	KeepRows bool   `help:"Keep the rows, their encryption keys, and the record of their privacy spending."`
	Force    bool   `help:"Leave even if no coordinator issues a receipt."`
	Yes      bool   `help:"Confirm leaving. Without this flag, the command only prints what would happen."`
}

// Help returns the detailed text for --help.
func (leaveCommand) Help() string {
	return `Permanently withdraws this node from its federation, whether or not the node is running.
The audit log records the withdrawal, and the node is never invited to a round again. The node then
stops, and destroys its rows, models and keys. choir audit verify can check the receipt offline. If
the command is interrupted, run it again. Leaving does not change models that are already trained.
See docs/how-to/retention.md.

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
		_, err = c.WithNode(ctx, t, "leaving", func(h *node.Controller) error {
			return c.leave(ctx, h, file.Name)
		})
	case left.KeepRows != c.KeepRows:
		err = usererr.WithHint(fmt.Errorf("node %s has already left, with --keep-rows=%v", left.Node,
			left.KeepRows), "repeat the command with the same flags as the first time; to destroy the "+
			"rows that were kept, run choir data drop")
	}
	if err != nil {
		return err
	}
	if left, err = node.FinishLeaving(ctx, file.Dir); err != nil {
		return usererr.WithHint(fmt.Errorf("the node has left, but some of its files were not "+
			"destroyed: %w",
			err), "run the command again")
	}
	deps, _ := file.Deps(t, nil, "") // only the unused replies can fail
	if err := node.ReportDestruction(ctx, left, deps); err != nil {
		fmt.Fprintf(t.Err, "choir: warning: %v\n", err)
	}
	return c.writeReceipt(t, left)
}

func (c *leaveCommand) leave(ctx context.Context, h *node.Controller, name string) error {
	if c.Yes {
		return h.Leave(ctx, node.Leaving{KeepRows: c.KeepRows, Force: c.Force})
	}
	what := "destroy its rows, models and keys"
	if c.KeepRows {
		what = "destroy its identity and models, and finish the erasures that officers have ordered"
	}
	return usererr.WithHint(fmt.Errorf("node %s would permanently leave its federation and %s",
		name, what),
		"add --yes if you are sure")
}

// writeReceipt saves the withdrawal receipt and prints the result of leaving.
func (c *leaveCommand) writeReceipt(t *cli.Terminal, left *node.Left) error {
	all := map[string]any{"node": left.Node, "kept_rows": left.KeepRows, "receipt": nil}
	text := "its rows, models and keys were destroyed"
	if left.KeepRows {
		text = "its identity and models were destroyed; its rows were kept"
	}
	if r, err := audit.DecodeWithdrawalReceipt(left.Receipt); err != nil {
		text += "\nthere is no receipt, so the coordinators may not have recorded the withdrawal; ask " +
			"an operator to run choir cluster revoke " + left.Node
	} else {
		path, root := cmp.Or(c.Receipt, left.Node+".receipt"), seal.Fingerprint(r.Root)
		if err := seal.WriteFile(path, left.Receipt); err != nil {
			return usererr.WithHint(fmt.Errorf("the node has left, but its receipt could not be saved: %w",
				err),
				"run the command again with a different --receipt file")
		}
		all["receipt"], all["root"] = path, root
		text += fmt.Sprintf("\ncheck the receipt with: choir audit verify %s --root %s", path, root)
	}
	fmt.Fprintln(t.Err, "backups still contain the rows, and trained models are unchanged; disable "+
		"the service that starts this node")
	return c.PrintResult(t, t.Out, all, "node %s has left; %s", left.Node, text)
}
