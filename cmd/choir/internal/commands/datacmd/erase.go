package datacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
	"choir.example/internal/usererr"
	"choir.example/node/store"
)

// eraseCommand is `choir data erase`.
type eraseCommand struct {
	localnode.Flag
	cli.OutputFlag
	Owner     string `xor:"who" required:"" help:"The customer's id, as files have it in a column with owner: true." placeholder:"ID"`
	Ownerless bool   `xor:"who" required:"" help:"Erase all rows whose owner column is empty, which no customer's erasure can find."`
	Yes       bool   `help:"Erase. Without it the command only shows what would go."`
}

// Help is the text of --help.
func (eraseCommand) Help() string {
	return `Destroys what choir data show shows, with the keys to it, and keeps the customer's earlier
rows out of later imports and restores. If the node is killed meanwhile, its next start finishes the
erasure. It warns if rows may be out of reach, and exits 1 if a table cannot be searched. Older
backups still hold the rows, and no shared model changes. Personal models are destroyed, and
trained again. See docs/how-to/retention.md.

In the folder of choir up it acts on one shop. Without --node that is the first; if another shop
holds the id, it erases nothing, names that shop and exits 1.

Example: choir data erase --owner u247 --yes`
}

// Run erases a customer, or the rows without an owner.
func (c *eraseCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if !c.Ownerless {
		if err := checkOtherShops(ctx, t, c.Flag, c.Owner, c.commandLine()); err != nil {
			return fmt.Errorf("nothing was erased: %w", err)
		}
	}
	name, o, err := runOwnerQuery(ctx, t, c.Flag, c.OutputFlag,
		func(h localnode.Eraser) (*store.Owned, error) {
			switch {
			case c.Ownerless:
				return h.EraseOwnerless(ctx, c.Yes)
			case c.Yes:
				return h.EraseOwner(ctx, c.Owner)
			}
			return h.ShowOwner(ctx, c.Owner)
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
	fmt.Fprintln(t.Err, "older backups still hold the rows, and no shared model has changed; "+
		"these answer until the node has trained its personal models again")
	var reasons, hints []string
	for _, name := range o.Gaps() {
		reasons, hints = append(reasons, oversight.GapOf(name).Why), append(hints, gapHint(name, c.Node))
	}
	if len(reasons) == 0 || c.Ownerless {
		return nil
	}
	partial := "the erasure is partial, and rows of the customer may remain: " +
		strings.Join(reasons, "; ")
	if len(o.Unowned)+len(o.Colliding) > 0 {
		return usererr.WithHint(errors.New(partial), hints[0])
	}
	// The other gaps are everyday ones, such as a guest's row, and scripts must go on beside them.
	fmt.Fprintln(t.Err, "warning: "+partial)
	return nil
}

// commandLine returns the command for a hint.
func (c *eraseCommand) commandLine() string {
	line := "choir data erase --owner " + cli.ShellQuote(c.Owner)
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
	if c.Ownerless {
		which = " without an owner"
	} else if len(o.Gaps()) > 0 {
		which = ", and cannot search everything"
	}
	fmt.Fprintf(w, "node %s %s %s%s\n", node, verb, format.Count(o.Count(), "row"), which)
	for _, table := range o.Tables {
		fmt.Fprintf(w, "table %s, by %s: %s\n", table.Name, strings.Join(table.Owners, " and "),
			format.Count(table.Count, "row"))
	}
	for _, model := range o.Predictions {
		fmt.Fprintf(w, "model %s: %s\n", model.Name, format.Count(model.Count, "remembered prediction"))
	}
	printLimits(w, o, c.Node)
}
