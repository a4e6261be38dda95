package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/node"
	"choir.example/privacy/audit"
)

// nodeBudget is a node's privacy budget, running or not. The methods are those of node.Budget.
type nodeBudget interface {
	Retire(ctx context.Context, successor string) ([]byte, error)
	Succeed(ctx context.Context, c node.Claim) (*node.Spent, error)
}

// withBudget calls f with the node's budget.
func (n nodeFlag) withBudget(
	ctx context.Context, t *cli.Terminal, f func(nodeBudget) error,
) (err error) {
	h, done, err := n.open(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	b, err := h.budget()
	if err != nil {
		return err
	}
	return f(b)
}

// retire asks, and then ends a node's part in private jobs.
func retire(
	ctx context.Context, t *cli.Terminal, b nodeBudget, successor string, yes bool,
) ([]byte, error) {
	if err := cli.Confirm(t, yes, fmt.Sprintf("Pass this node's privacy ledger to a node named %s? "+
		"This one then takes part in no private job, for ever.", successor)); err != nil {
		return nil, err
	}
	return b.Retire(ctx, successor)
}

// nodeRetire is `choir node retire`.
type nodeRetire struct {
	nodeFlag
	cli.OutputFlag
	File      string `arg:"" help:"The final ledger to write." type:"path"`
	Successor string `required:"" help:"Name of the node that takes over. It need not be enrolled yet." placeholder:"NAME"`
	Yes       bool   `help:"Do not ask for confirmation."`
	Force     bool   `help:"Overwrite an existing file."`
}

// Help is the text of --help.
func (nodeRetire) Help() string {
	return `Writes the node's signed final ledger: what its rows have spent in private jobs. Only the successor
can use it, and the name cannot be changed afterwards. From now on this node takes part in no
private job; it is revoked when the successor takes over. The node may be running or stopped.

choir data backup --successor does the same, and puts the final ledger into a backup.

Example: choir node retire --successor n2 n1.final`
}

// Run writes the final ledger.
func (c *nodeRetire) Run(ctx context.Context, t *cli.Terminal) error {
	if err := cli.CheckNew(c.File, c.Force); err != nil {
		return err
	}
	return c.withBudget(ctx, t, func(b nodeBudget) error {
		final, err := retire(ctx, t, b, c.Successor, c.Yes)
		if err != nil {
			return err
		}
		if err := cli.WriteNew(c.File, final, c.Force); err != nil {
			return cli.WithHint(err, "the node has retired; repeat the command with another file")
		}
		return c.Tell(t, t.Out, map[string]any{"file": c.File, "successor": c.Successor},
			"the node has retired from private jobs; restore its backup on %s, and run there: "+
				"choir node succeed --final-ledger %s", c.Successor, c.File)
	})
}

// claimFlags say how a node learns what its restored rows have spent.
type claimFlags struct {
	FinalLedger string `help:"The old node's final ledger, from choir node retire." placeholder:"FILE" type:"path" xor:"claim"`
	TrustLog    bool   `help:"The old machine is lost: charge what the audit log shows for it. That omits tasks of a lying coordinator. The old node must be revoked." xor:"claim"`
	From        string `help:"With --trust-log, the node that made the backup. Needed only if an earlier version of choir wrote it." placeholder:"NAME"`
}

func (c claimFlags) given() bool { return c != claimFlags{} }

func (c claimFlags) claim() (claim node.Claim, err error) {
	if c.From != "" && !c.TrustLog {
		return claim, cli.Usage("--from needs --trust-log", "a final ledger names its node itself")
	}
	claim = node.Claim{TrustLog: c.TrustLog, From: c.From}
	if c.FinalLedger != "" {
		if claim.Final, err = os.ReadFile(c.FinalLedger); err == nil && len(claim.Final) == 0 {
			err = fmt.Errorf("%s is empty", c.FinalLedger)
		}
	}
	if err != nil {
		return claim, cli.WithHint(fmt.Errorf("read the final ledger: %w", err),
			"choir node retire on the old machine writes one")
	}
	return claim, nil
}

// nodeSucceed is `choir node succeed`.
type nodeSucceed struct {
	nodeFlag
	cli.OutputFlag
	claimFlags
}

// Help is the text of --help.
func (nodeSucceed) Help() string {
	return `A backup does not know what was spent after it was made, so restored rows count as spent, and
private jobs are declined for them. This command takes over the old node's spending, here and on
the coordinators, and so frees what is left of the budget. If the node is stopped or the
coordinators refuse, the node keeps asking them; choir node status shows the outcome.

Example: choir node succeed --final-ledger n1.final`
}

// Run makes the claim.
func (c *nodeSucceed) Run(ctx context.Context, t *cli.Terminal) error {
	if !c.given() {
		return cli.Usage("nothing says what the old node has spent",
			"give --final-ledger FILE, or --trust-log if the old machine is lost")
	}
	claim, err := c.claim()
	if err != nil {
		return err
	}
	return c.withBudget(ctx, t, func(b nodeBudget) error {
		spent, err := b.Succeed(ctx, claim)
		switch {
		case err != nil:
			return err
		case c.JSON():
			return cli.PrintJSON(t.Out, map[string]any{"spent": spent})
		case spent == nil || spent.Standing == nil:
			fmt.Fprintln(t.Out, "no rows count as spent because of a restore")
		}
		printBudget(t.Out, spent)
		return nil
	})
}

// printBudget says what a restore or a claim has done. It spares nodes that know no private job.
func printBudget(w io.Writer, s *node.Spent) {
	if s == nil {
		return
	}
	if s.Epsilon > 0 {
		fmt.Fprintf(w, "privacy budget: the rows keep their spending, epsilon %.2f at delta %v\n",
			s.Epsilon, s.Delta)
	}
	printStanding(w, s.Standing)
}

// printStanding says what restores and retirement mean for private jobs, and names the cure.
func printStanding(w io.Writer, s *node.Standing) {
	if s == nil {
		return
	}
	if s.Successor != "" {
		fmt.Fprintf(w, "has passed its ledger to %s, and takes part in no private job\n", s.Successor)
	}
	if len(s.Succeeded) > 0 {
		fmt.Fprintf(w, "has succeeded %s, whose spending it carries\n", strings.Join(s.Succeeded, ", "))
	}
	for _, h := range s.Holds {
		if h.Claim == audit.BasisUnspent {
			continue // a matter of seconds once the node runs
		}
		fmt.Fprintf(w, "rows up to %s count as spent, because %s may have spent more than its backup "+
			"shows; private jobs get only later rows, by a window\n", h.LastDay,
			cmp.Or(h.From, "the old node"))
		if h.Refused != "" {
			fmt.Fprintf(w, "  refused: %s\n", h.Refused)
		}
		fmt.Fprintf(w, "  %s\n", cureOf(h))
	}
}

func cureOf(h node.Hold) string {
	switch {
	case h.Claim != "":
		return "this ends when the coordinators agree; the node asks them each minute while it runs"
	case h.From == "":
		return "cure: choir node succeed --trust-log --from NAME, with the node that made the backup; " +
			"or --final-ledger FILE, from choir node retire there"
	case h.Own:
		return "cure: this node's ledger is older than its backup; choir node succeed --trust-log"
	}
	return fmt.Sprintf("cure: choir node retire on %s, and here choir node succeed --final-ledger "+
		"FILE; if that machine is lost, choir cluster revoke %[1]s and choir node succeed --trust-log",
		h.From)
}
