package datacmd

import (
	"context"
	"errors"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// dropCommand implements `choir data drop`.
type dropCommand struct {
	localnode.Flag
	cli.OutputFlag
	Table string `arg:"" help:"The table, from choir data list."`
	Yes   bool   `help:"Do not ask for confirmation."`
}

// Help returns the detailed text for --help.
func (dropCommand) Help() string {
	return `Removes a table, even a damaged one, with its schema, imports and feedback, and destroys its
encryption keys. Earlier backups still contain the rows. The node continues to serve its models.

Example: choir data drop visits --yes`
}

// Run drops a table.
func (c *dropCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	if c.Table == "" {
		return usererr.Usage("the table name is empty", "run choir data list to see the tables")
	}
	if err := cli.Confirm(t, c.Yes, "drop table "+c.Table+" and destroy all its rows?"); err != nil {
		return err
	}
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	c.Table = localnode.ResolveTable(ctx, h, c.Table)
	removed, err := h.Table(c.Table).Drop(ctx)
	switch {
	case err != nil:
		return err
	case c.JSON():
		return cli.PrintJSON(t.Out, removed)
	case len(removed.Rows) == 0:
		_, err = fmt.Fprintf(t.Out, "dropped table %s\n", removed.Name)
	default:
		_, err = fmt.Fprintf(t.Out, "dropped table %s: %s\n", removed.Name,
			format.Count(tableimport.CountRows(removed), "row"))
	}
	return err
}
