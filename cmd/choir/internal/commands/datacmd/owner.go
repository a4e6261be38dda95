package datacmd

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/format"
	"choir.example/node/store"
)

// ownerFlags are the flags of the commands about one customer.
type ownerFlags struct {
	localnode.Flag
	cli.OutputFlag
	Owner string `required:"" help:"The customer's id, as files have it in a column with owner: true." placeholder:"ID"`
}

// find looks up the customer's rows, or erases them. With -o json it also prints the result, which
// includes the rows only if values is set.
func (c *ownerFlags) find(
	ctx context.Context, t *cli.Terminal, erase, values bool,
) (name string, o *store.Owned, err error) {
	doing, do := "searching all tables", localnode.Eraser.ShowOwner
	if erase {
		doing, do = "erasing", localnode.Eraser.EraseOwner
	}
	name, err = c.WithEraser(ctx, t, doing, func(h localnode.Eraser) (err error) {
		o, err = do(h, ctx, c.Owner)
		return err
	})
	if err != nil || !c.JSON() {
		return name, o, err
	}
	for _, all := range [][]store.OwnedRows{o.Tables, o.Predictions} {
		for i := range all {
			if !values {
				all[i].Rows = nil
			}
		}
	}
	return name, o, cli.PrintJSON(t.Out, struct {
		Node   string `json:"node"`
		Erased bool   `json:"erased"`
		*store.Owned
	}{name, erase, o})
}

// printLimits says which rows could not be searched, and what the customer's tombstone keeps out.
func printLimits(w io.Writer, o *store.Owned) {
	if len(o.Unowned) > 0 {
		fmt.Fprintf(w, "not searched, because they have no column with owner: true: tables %s\n",
			strings.Join(o.Unowned, ", "))
	}
	for _, table := range o.Tables {
		if table.Ownerless > 0 {
			fmt.Fprintf(w, "table %s has %s without an owner, such as those from before it had the "+
				"column; they cannot be found\n", table.Name, format.Count(table.Ownerless, "row"))
		}
	}
	if o.Tombstone != nil {
		fmt.Fprintln(w, tombstoneText(o.Tombstone))
	}
}

func tombstoneText(t *store.Tombstone) string {
	text := "this owner was erased at " + t.Erased.Format(time.RFC3339)
	switch until := t.Until.Format(time.RFC3339); {
	case t.Unfinished:
		return text + "; that is not finished, and choir data erase says why"
	case t.Undated:
		return text + "; rows up to " + until + " are kept out, and so are rows without a time " +
			"until choir data lift"
	case !t.Until.IsZero():
		return text + "; rows up to " + until + " are kept out"
	}
	return text + "; no rows are kept out any more"
}
