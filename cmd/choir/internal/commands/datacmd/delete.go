package datacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/node/store"
)

// deleteCommand implements `choir data delete`.
type deleteCommand struct {
	localnode.Flag
	cli.OutputFlag
	ID  string `arg:"" help:"The import's id, from choir data list."`
	Yes bool   `help:"Do not ask for confirmation."`
	tableimport.TableFlag
}

// Help returns the detailed text for --help.
func (deleteCommand) Help() string {
	return `Destroys the rows that no other import contained, and their encryption key, so that any
remnants on the disk, or in a copy of the disk, are unreadable. Earlier backups still contain the
rows. Rows that the import changed or removed are not restored. Before version 7, choir did not
record that a later file repeated a row; import such a file again to restore its rows.

Example: choir data delete 3f9a01bc --yes`
}

// Run deletes an import.
func (c *deleteCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	if err := cli.Confirm(t, c.Yes, "delete import "+c.ID+" and destroy the rows that no other "+
		"import contained?"); err != nil {
		return err
	}
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	c.Table = localnode.ResolveTable(ctx, h, c.Table)
	removed, err := h.Table(cmp.Or(c.Table, tableOfImport(ctx, h, c.ID))).Delete(ctx, c.ID)
	if errors.Is(err, store.ErrWhichTable) {
		return tableimport.TableHint(err)
	} else if err != nil {
		return usererr.WithHint(err, "run choir data list to see the imports")
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, removed)
	}
	text := fmt.Sprintf("deleted import %s: %s from %s", removed.ID,
		format.Count(removed.Rows-removed.Shared, "row"), removed.File)
	if removed.Shared > 0 {
		text += fmt.Sprintf("; kept %s that another import also contained",
			format.Count(removed.Shared, "row"))
	}
	_, err = fmt.Fprintln(t.Out, text)
	return err
}
