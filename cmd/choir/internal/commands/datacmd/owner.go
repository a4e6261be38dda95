package datacmd

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
	"choir.example/node/store"
	"choir.example/privacy/audit"
)

// ownerFlags are the flags of the commands about one customer.
type ownerFlags struct {
	localnode.Flag
	cli.OutputFlag
	Owner string `required:"" help:"The customer's id, as files have it in a column with owner: true." placeholder:"ID"`
}

// ownerQuery is a call that finds or erases rows.
type ownerQuery func(localnode.Eraser) (*store.Owned, error)

// runOwnerQuery calls the node. With -o json it also prints the result, which includes the rows
// only if values is set.
func runOwnerQuery(
	ctx context.Context, t *cli.Terminal, node localnode.Flag, out cli.OutputFlag, do ownerQuery,
	erases, values bool,
) (name string, o *store.Owned, err error) {
	activity := "searching all tables"
	if erases {
		activity = "erasing"
	}
	name, err = node.WithEraser(ctx, t, activity, func(h localnode.Eraser) (err error) {
		o, err = do(h)
		return err
	})
	if err != nil || !out.JSON() {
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
		Node   string   `json:"node"`
		Erased bool     `json:"erased"`
		Gaps   []string `json:"gaps"`
		*store.Owned
	}{name, erases, o.Gaps(), o})
}

// printLimits says which rows could not be searched and what to do about it, and what the
// customer's tombstone keeps out. shop is the value of --node.
func printLimits(w io.Writer, o *store.Owned, shop string) {
	for _, gap := range o.Gaps() {
		fmt.Fprintf(w, "%s\n  cure: %s\n", gapText(gap, o), gapHint(gap, shop))
	}
	if o.Tombstone != nil {
		fmt.Fprintln(w, tombstoneText(o.Tombstone))
	}
}

// gapHint says how to close a gap. Some fixes end in a command, which without --node would act on
// the first shop.
func gapHint(gap, shop string) string {
	fix := oversight.GapOf(gap).Fix
	if shop != "" && (gap == audit.GapRows || gap == audit.GapDamage) {
		fix += " --node " + shop
	}
	return fix
}

// gapText tells the node's owner more about a gap than an officer learns.
func gapText(gap string, o *store.Owned) string {
	switch gap {
	case audit.GapColumn:
		return "not searched, because they have no column with owner: true: tables " +
			strings.Join(o.Unowned, ", ")
	case audit.GapCollisions:
		return "not searched, because a min or max makes customers share the values of the owner " +
			"column: tables " + strings.Join(o.Colliding, ", ")
	case audit.GapRows:
		var lines []string
		for _, table := range o.Tables {
			if table.Ownerless > 0 {
				lines = append(lines, fmt.Sprintf("table %s has %s without an owner, such as feedback or "+
					"rows from before it had the column; they cannot be found", table.Name,
					format.Count(table.Ownerless, "row")))
			}
		}
		return strings.Join(lines, "\n")
	case audit.GapPredictions:
		return "the node has " + format.Count(o.OwnerlessPredictions, "remembered prediction") +
			" without an owner; they cannot be found"
	}
	return "not everything was searched, because " + oversight.GapOf(gap).Why
}

func tombstoneText(t *store.Tombstone) string {
	text := "this owner was erased at " + t.Erased.Format(time.RFC3339)
	until := t.Until.Format(time.RFC3339)
	if t.UntilZoneless.After(t.Until) {
		until += " (without a zone, up to " + t.UntilZoneless.Format(time.DateTime) + ")"
	}
	switch {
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
