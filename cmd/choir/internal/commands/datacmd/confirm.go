package datacmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/internal/present/format"
)

// confirmCommand implements `choir data confirm`.
type confirmCommand struct {
	localnode.Flag
	cli.OutputFlag
	tableimport.TableFlag
}

// Help returns the detailed text for --help.
func (confirmCommand) Help() string {
	return `A node waits if its numbers are 32 or more times larger or smaller than those of a job's
other nodes, as with cents and euros. choir node status names the columns. Use this command if the
numbers are right. It covers the stored rows and later rows like them, in all jobs.
See docs/how-to/import-rows.md.

Example: choir data confirm --table orders`
}

// Run confirms the units of a table's numeric columns.
func (c *confirmCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	columns, err := h.Table(localnode.ResolveTable(ctx, h, c.Table)).ConfirmUnits(ctx)
	switch {
	case err != nil:
		return tableimport.TableHint(err)
	case len(columns) == 0:
		return errors.New("the table has no numbers to confirm")
	case c.JSON():
		return cli.PrintJSON(t.Out, map[string][]string{"confirmed": columns})
	}
	_, err = fmt.Fprintln(t.Out, "confirmed the units of", format.OneLine(strings.Join(columns, ", ")))
	return err
}
