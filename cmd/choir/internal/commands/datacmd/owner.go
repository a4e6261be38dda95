package datacmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/audit"
)

// ownerFlags are the flags of commands that act on one customer or guest.
type ownerFlags struct {
	localnode.Flag
	cli.OutputFlag
	Owner   string `xor:"who" required:"" help:"The customer's id, as it appears in the column marked owner: true." placeholder:"ID"`
	Session string `xor:"who" required:"" help:"A guest's session id, as it appears in the column marked session: true." placeholder:"ID"`
}

// id returns the id to send to the node. A blank session gives an empty id, which the node refuses.
func (f ownerFlags) id() string {
	if session := strings.TrimSpace(f.Session); session != "" {
		return schemas.SessionPrefix + session
	}
	return f.Owner
}

// noun returns the word for what the flags name.
func (f ownerFlags) noun() string {
	if f.Session != "" {
		return "session"
	}
	return "customer"
}

// option returns the flag as the user would type it, for use in a hint.
func (f ownerFlags) option() string {
	if f.Session != "" {
		return "--session " + cli.ShellQuote(f.Session)
	}
	return "--owner " + cli.ShellQuote(f.Owner)
}

// ownerQuery is a call to the node that finds or erases a customer's rows.
type ownerQuery func(*node.Controller) (*store.Owned, error)

// runOwnerQuery runs the given query on the node, and returns the node's name and the result. With
// -o json it also prints the result, which includes the rows only if `values` is true.
func runOwnerQuery(
	ctx context.Context, t *cli.Terminal, flag localnode.Flag, out cli.OutputFlag, do ownerQuery,
	erases, values bool,
) (name string, o *store.Owned, err error) {
	activity := "searching all tables"
	if erases {
		activity = "erasing"
	}
	name, err = flag.WithNode(ctx, t, activity, func(h *node.Controller) (err error) {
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

// printLimits prints which rows could not be searched for a customer's id, with a fix for each
// cause. If the customer has a tombstone, it also prints which rows can no longer be imported.
func (f ownerFlags) printLimits(w io.Writer, o *store.Owned) {
	sessions := hasSessions(o)
	switch {
	case f.Session != "" && !sessions:
		fmt.Fprintln(w, "no table has a column marked session: true")
	case f.Session != "":
		fmt.Fprintln(w, "events that name a customer are not included; find them with --owner")
	case sessions && o.Count() == 0 && o.Tombstone == nil:
		fmt.Fprintln(w, "if this id is a guest's session, use --session instead of --owner")
	}
	if f.Session == "" && len(o.Tables) > 0 {
		fmt.Fprintln(w, "rows and requests without a customer are not searched, unless they "+
			"belong to the customer's orders or sessions")
	}
	if len(o.Skipped) > 0 {
		fmt.Fprintln(w, "tables skipped, because they are declared to describe no customers:",
			strings.Join(o.Skipped, ", "))
	}
	if len(o.Ambiguous) > 0 {
		fmt.Fprintf(w, "%s\n  fix: %s\n", f.ambiguousText(o), f.ambiguousHint())
	}
	if len(o.AsGuest) > 0 {
		fmt.Fprintf(w, "%s\n  fix: %s\n", asGuestText(o), asGuestHint)
	}
	for _, gap := range o.Gaps() {
		fmt.Fprintf(w, "%s\n  fix: %s\n", gapText(gap, o), gapHint(gap, f.Node))
	}
	if o.Tombstone != nil {
		fmt.Fprintln(w, tombstoneText(o.Tombstone, f.noun()))
	}
}

func asGuestText(o *store.Owned) string {
	return "these tables list the id under guests, so they store its rows without a customer, and " +
		"cannot find them: " + strings.Join(o.AsGuest, ", ")
}

const asGuestHint = "if the id is a real customer, delete all imports, remove it from guests " +
	"with choir data schema FILE, and import the files again; if guests' rows were stored before " +
	"the id was listed, delete their imports and import them again"

func (f ownerFlags) ambiguousText(o *store.Owned) string {
	return fmt.Sprintf("these tables have rows of the id %s, which may be the same %s or another "+
		"one, because a point or comma may separate thousands: %s", f.twins(), f.noun(),
		strings.Join(o.Ambiguous, ", "))
}

func (f ownerFlags) ambiguousHint() string {
	return fmt.Sprintf("check the id %s with choir data show, and erase it too if it is the same %s",
		f.twins(), f.noun())
}

// twins returns the ids that differ from the given one only by three decimals or by separators.
func (f ownerFlags) twins() string {
	return strings.Join(records.TwinIDs(strings.TrimSpace(cmp.Or(f.Session, f.Owner))), " or ")
}

// hasSessions reports whether one of the searched tables has a session column.
func hasSessions(o *store.Owned) bool {
	return slices.ContainsFunc(o.Tables, func(r store.OwnedRows) bool { return r.Session != "" })
}

// gapHint returns the suggested fix for a gap, which is a reason why some data could not be
// searched. Its commands act on the given shop.
func gapHint(gap, shop string) string {
	return oversight.GapOf(gap).Fix.In(advice.Context{Node: shop})
}

// gapText explains to the node owner why some data could not be searched. It gives more detail than
// privacy officers receive.
func gapText(gap string, o *store.Owned) string {
	switch gap {
	case audit.GapColumn:
		return "tables not searched, because they have no column marked owner: true: " +
			strings.Join(o.Unowned, ", ")
	case audit.GapCollisions:
		return "tables not searched, because different customer ids can be stored as the same value " +
			"(see min and max of the owner column): " + strings.Join(o.Colliding, ", ")
	case audit.GapRows:
		var lines []string
		for _, table := range o.Tables {
			if table.Ownerless > 0 {
				lines = append(lines, fmt.Sprintf("table %s has %s from before its owner column "+
					"was added, which a search by customer cannot find; import ids: %s", table.Name,
					format.Count(table.Ownerless, "row"),
					strings.Join(table.OwnerlessImports, ", ")))
			}
		}
		return strings.Join(lines, "\n")
	}
	return "the search was incomplete, because " + oversight.GapOf(gap).Why
}

func tombstoneText(t *store.Tombstone, noun string) string {
	text := "this " + noun + " was erased at " + t.Erased.Format(time.RFC3339)
	blocked := "\nrows dated up to " + t.Until.Format(time.RFC3339) + " are blocked from imports"
	if t.UntilZoneless.After(t.Until) {
		blocked += "\nrows whose time has no time zone are blocked up to " +
			t.UntilZoneless.Format(time.DateTime)
	}
	switch {
	case t.Unfinished:
		return text + "; the erasure is unfinished; run choir data erase to see why"
	case t.Undated:
		return text + blocked + "\nrows without a timestamp are blocked until you run choir data lift"
	case !t.Until.IsZero():
		return text + blocked
	}
	return text + "; the " + noun + "'s rows are no longer blocked from imports"
}
