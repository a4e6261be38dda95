package datacmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/format"
)

// eraseCommand is `choir data erase`.
type eraseCommand struct {
	ownerFlags
	Yes bool `help:"Erase. Without it the command only shows what would go."`
}

// Help is the text of --help.
func (eraseCommand) Help() string {
	return `Destroys what choir data show shows, with the keys to it, and keeps the customer's earlier
rows out of later imports and restores. If the node is killed meanwhile, its next start finishes the
erasure. Older backups still hold the rows, and no trained model changes. See docs/how-to/retention.md.

Example: choir data erase --owner u247 --yes`
}

// Run erases a customer.
func (c *eraseCommand) Run(ctx context.Context, t *cli.Terminal) error {
	name, o, err := c.find(ctx, t, c.Yes, false)
	if err != nil {
		return err
	}
	if !c.JSON() {
		verb := map[bool]string{true: "erased", false: "would erase"}[c.Yes]
		fmt.Fprintf(t.Out, "node %s %s %s\n", name, verb, format.Count(o.Count(), "row"))
		for _, table := range o.Tables {
			fmt.Fprintf(t.Out, "table %s, by %s: %s\n", table.Name, strings.Join(table.Owners, " and "),
				format.Count(table.Count, "row"))
		}
		for _, model := range o.Predictions {
			fmt.Fprintf(t.Out, "model %s: %s\n", model.Name,
				format.Count(model.Count, "remembered prediction"))
		}
		printLimits(t.Out, o)
	}
	if !c.Yes {
		return cli.WithHint(errors.Join(errors.New("nothing was erased"), o.Err()),
			"add --yes if you are sure")
	}
	fmt.Fprintln(t.Err, "older backups still hold the rows, and no trained model has changed")
	return nil
}
