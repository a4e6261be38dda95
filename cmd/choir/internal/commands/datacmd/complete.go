package datacmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// completeCommand implements `choir data complete`.
type completeCommand struct {
	localnode.Flag
	cli.OutputFlag
	Until string `help:"The last day (UTC) whose outcomes the table has, such as 2026-03-31." placeholder:"DATE" required:""`
	tableimport.TableFlag
}

// Help returns the detailed text for --help.
func (completeCommand) Help() string {
	return `With labelDelay in a table's schema, a label counts only once an import or feedback has reported it
after the delay. Use this command if your exports do not repeat unchanged rows, but the table has
received every outcome up to a date. Stored rows whose delay had ended by that date then count, if
they have a label. Rows that you import later are not affected. See docs/how-to/order-exports.md.

Example: choir data complete --until 2026-03-31`
}

// Run declares a table's outcomes complete up to a date.
func (c *completeCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	const day = 24 * time.Hour
	until, err := time.Parse(time.DateOnly, c.Until)
	if err != nil {
		return usererr.Usage(fmt.Sprintf("--until is %q; expected a date such as 2026-03-31", c.Until),
			"")
	}
	// Allow for time zones in which the day has already begun.
	if until.After(clock.Now().Add(day)) {
		return usererr.Usage("--until is in the future", "give the date of the newest export")
	}
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	c.Table = localnode.ResolveTable(ctx, h, c.Table)
	matured, err := h.Table(c.Table).Complete(ctx, until.Add(day-time.Second))
	if err != nil {
		return tableimport.TableHint(err)
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]int{"matured": matured})
	}
	_, err = fmt.Fprintf(t.Out, "outcomes are complete until %s: %s matured\n", c.Until,
		format.Count(matured, "stored row"))
	return err
}
