package datacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
)

// eraseCommand implements `choir data erase`.
type eraseCommand struct {
	ownerFlags
	Yes bool `help:"Perform the erasure. Without this flag, the command only shows what would be erased."`
}

// Help returns the detailed text for --help.
func (eraseCommand) Help() string {
	return `Destroys the data that choir data show lists for the customer, with its encryption keys,
and blocks the customer's earlier rows from later imports and restores, even without the customer's
id. If the node is killed during the erasure, it finishes the erasure at its next start. The command
warns if some rows may have been missed, and exits with code 1 if a table cannot be searched. Older
backups still contain the rows, and federated models do not change. Personal models are destroyed
and retrained. Tables that are declared with choir data schema --no-customers are skipped.

E-mail addresses match in any case. The ids 1 and 1.000 are two customers; if rows of the other one
remain, the command exits with code 1. It also does so for an id that a table lists under guests.
Rows without a customer are not searched, unless they belong to one of the customer's orders. See
docs/how-to/retention.md.

In an event log, --owner also erases the guest events in the customer's sessions. --session erases
the events of one session that name no customer.

In a choir up directory, --node selects the shop. Without it, the command erases only an id that
the first shop alone holds. Otherwise it names the shops that hold the id, and exits with code 1.

Example: choir data erase --owner u247 --yes`
}

// ChooseNode defaults to the first shop. Run refuses unless only that shop holds the id.
func (c *eraseCommand) ChooseNode(t *cli.Terminal) error { return c.ChooseFirst(t) }

// Run erases a customer's rows.
func (c *eraseCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if err := checkOtherShops(ctx, t, c.Flag, c.id(), c.commandLine(), c.Yes); err != nil {
		return fmt.Errorf("nothing was erased: %w", err)
	}
	name, o, err := runOwnerQuery(ctx, t, c.Flag, c.OutputFlag,
		func(h *node.Controller) (*store.Owned, error) {
			if c.Yes {
				return h.EraseOwner(ctx, c.id())
			}
			return h.ShowOwner(ctx, c.id())
		}, c.Yes, false)
	if err != nil {
		return err
	}
	if !c.JSON() {
		c.print(t.Out, name, o)
	}
	if !c.Yes {
		return usererr.WithHint(errors.Join(errors.New("nothing was erased"), o.Err()),
			"add --yes if you are sure")
	}
	fmt.Fprintln(t.Err, "older backups still contain the rows, and the federated models are "+
		"unchanged; the node uses the federated models for predictions until it has retrained its "+
		"personal models")
	if len(o.Ambiguous) > 0 {
		return usererr.WithHint(errors.New("the erasure is partial: "+c.ambiguousText(o)),
			c.ambiguousHint())
	}
	if len(o.AsGuest) > 0 {
		return usererr.WithHint(errors.New("the erasure is partial: "+asGuestText(o)), asGuestHint)
	}
	var reasons, hints []string
	for _, name := range o.Gaps() {
		reasons = append(reasons, oversight.GapOf(name).Why)
		hints = append(hints, gapHint(name, c.Node))
	}
	if len(reasons) == 0 {
		return nil
	}
	partial := "the erasure is partial, and some of the customer's rows may remain: " +
		strings.Join(reasons, "; ")
	if len(o.Unowned)+len(o.Colliding) > 0 {
		return usererr.WithHint(errors.New(partial), hints[0])
	}
	// It was possible to search every table by customer id. The erasure is therefore partial only
	// for a routine reason, such as rows from before the owner column. Print a warning instead
	// of returning an error, so that scripts do not fail.
	fmt.Fprintln(t.Err, "warning: "+partial)
	return nil
}

// commandLine returns this command as the user would type it, for use in a hint.
func (c *eraseCommand) commandLine() string {
	line := "choir data erase " + c.option()
	if c.Yes {
		line += " --yes"
	}
	return line
}

func (c *eraseCommand) print(w io.Writer, node string, o *store.Owned) {
	verb, which := "would erase", ""
	if c.Yes {
		verb = "erased"
	}
	if len(o.Gaps()) > 0 {
		which = ", but some data could not be searched"
	}
	fmt.Fprintf(w, "node %s %s %s%s\n", node, verb, format.Count(o.Count(), "row"), which)
	for _, table := range o.Tables {
		fmt.Fprintf(w, "table %s, matched on %s: %s\n", table.Name, strings.Join(table.Owners, " and "),
			format.Count(table.Count, "row"))
	}
	for _, model := range o.Predictions {
		fmt.Fprintf(w, "model %s: %s\n", model.Name, format.Count(model.Count, predictionNoun(model)))
	}
	c.printLimits(w, o)
}
