package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/format"
	"choir.example/node"
	"choir.example/node/store"
)

// forgetter is a running node behind its control socket, or a stopped one.
type forgetter interface {
	ShowOwner(ctx context.Context, id string) (*store.Owned, error)
	EraseOwner(ctx context.Context, id string) (*store.Owned, error)
	LiftTombstone(ctx context.Context, id string, earlier bool) (*store.Tombstone, error)
	Expire(ctx context.Context, confirm bool) ([]store.Expiry, error)
	Erasures(ctx context.Context) ([]node.Erasure, error)
	CancelErasures(ctx context.Context, orders []uint64) ([]node.Erasure, error)
	Leave(ctx context.Context, how node.Leaving) error
}

// withForgetter calls f with the node and its name. It says what it does if that takes long.
func (n nodeFlag) withForgetter(
	ctx context.Context, t *cli.Terminal, doing string, f func(forgetter) error,
) (name string, err error) {
	file, err := n.file()
	if err != nil {
		return "", err
	}
	var h forgetter
	if h, err = node.Control(ctx, file.Dir); errors.Is(err, node.ErrNotRunning) {
		var stopped *node.Node
		if stopped, err = openStopped(t, file); err == nil {
			h = stopped
			defer func() { err = errors.Join(err, stopped.Close()) }()
		}
	}
	if err != nil {
		return "", err
	}
	stages := cli.NewStages(t.Err, "node "+file.Name)
	stages.Begin(doing)
	defer stages.End()
	return file.Name, f(h)
}

// ownerFlags are the flags of the commands about one customer.
type ownerFlags struct {
	nodeFlag
	cli.OutputFlag
	Owner string `required:"" help:"The customer's id, as files have it in a column with owner: true." placeholder:"ID"`
}

// find shows or erases the customer, and prints the result as JSON if that is wanted.
func (c *ownerFlags) find(
	ctx context.Context, t *cli.Terminal, erase, values bool,
) (name string, o *store.Owned, err error) {
	doing, do := "searching all tables", forgetter.ShowOwner
	if erase {
		doing, do = "erasing", forgetter.EraseOwner
	}
	name, err = c.withForgetter(ctx, t, doing, func(h forgetter) (err error) {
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

// dataShow is `choir data show`.
type dataShow struct{ ownerFlags }

// Help is the text of --help.
func (dataShow) Help() string {
	return `Searches every table with an owner column, and the predictions that the node remembers. It shows
hidden rows too, and names the tables that have no owner column. Texts, keys and hashed ids are
stored only as hashes. It names the releases that have learnt from the rows, for which it asks a
coordinator about the whole node. The command works whether the node runs or not.

Example: choir data show --owner u247`
}

// Run prints a customer's rows.
func (c *dataShow) Run(ctx context.Context, t *cli.Terminal) error {
	name, o, err := c.find(ctx, t, false, true)
	if err != nil {
		return err
	}
	if c.JSON() {
		return o.Err()
	}
	fmt.Fprintf(t.Out, "node %s holds %s of this owner\n", name, format.Count(o.Count(), "row"))
	for _, table := range o.Tables {
		err = errors.Join(err, printOwned(t.Out, "table", table))
	}
	for _, model := range o.Predictions {
		err = errors.Join(err, printOwned(t.Out, "remembered predictions of model", model))
	}
	printLimits(t.Out, o)
	printLearnt(t.Out, name, o)
	return errors.Join(err, o.Err())
}

// printLearnt names the releases that have learnt from a customer's rows.
func printLearnt(w io.Writer, node string, o *store.Owned) {
	var names []string
	for _, r := range o.Releases {
		names = append(names, fmt.Sprintf("%s@%d", r.Model, r.Version))
	}
	switch {
	case o.Count() == 0:
	case o.ReleasesUnknown != "":
		fmt.Fprintf(w, "no coordinator said which releases have learnt from these rows (%s); "+
			"choir audit trace --node %s lists all that have learnt from this node\n", o.ReleasesUnknown, node)
	case len(names) == 0:
		fmt.Fprintln(w, "no release has learnt from these rows")
	default:
		fmt.Fprintf(w, "releases that have learnt from these rows: %s\nerasure does not change them; "+
			"recall and retraining do\n", strings.Join(names, ", "))
	}
}

// printOwned prints rows with their values.
func printOwned(w io.Writer, what string, rows store.OwnedRows) error {
	if rows.Count == 0 {
		return nil
	}
	fmt.Fprintf(w, "\n%s %s: %s", what, rows.Name, format.Count(rows.Count, "row"))
	if len(rows.Hashed) > 0 {
		fmt.Fprintf(w, "; stored only as hashes: %s", strings.Join(rows.Hashed, ", "))
	}
	fmt.Fprintln(w)
	tab := cli.NewTable(append([]string{"FROM", "ARRIVED", "PART"}, rows.Columns...)...)
	for _, row := range rows.Rows {
		part := string(row.Part)
		if row.Hidden {
			part += " (hidden)"
		}
		cells := []any{row.From, row.Arrived.Format(time.RFC3339), part}
		for _, column := range rows.Columns {
			cells = append(cells, valueText(row.Values[column]))
		}
		tab.Add(cells...)
	}
	return tab.Print(w, "no rows")
}

func valueText(value any) string {
	switch v := value.(type) {
	case nil:
		return ""
	case string:
		if strings.HasPrefix(v, "data:image/png;") {
			return "(an image; -o json has it)"
		}
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	case []any:
		texts := make([]string, len(v))
		for i := range v {
			texts[i] = valueText(v[i])
		}
		return strings.Join(texts, " ")
	}
	return fmt.Sprint(value)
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

// dataErase is `choir data erase`.
type dataErase struct {
	ownerFlags
	Yes bool `help:"Erase. Without it the command only shows what would go."`
}

// Help is the text of --help.
func (dataErase) Help() string {
	return `Destroys what choir data show shows, with the keys to it, and keeps the customer's earlier
rows out of later imports and restores. If the node is killed meanwhile, its next start finishes the
erasure. Older backups still hold the rows, and no trained model changes. See docs/how-to/retention.md.

Example: choir data erase --owner u247 --yes`
}

// Run erases a customer.
func (c *dataErase) Run(ctx context.Context, t *cli.Terminal) error {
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

// dataLift is `choir data lift`.
type dataLift struct {
	ownerFlags
	Earlier bool `help:"Let earlier rows in too, to undo an erasure by importing them again."`
}

// Help is the text of --help.
func (dataLift) Help() string {
	return `After an erasure the node cannot tell whether a row without a time is old or new, and keeps it out.
Use this command when the customer has come back, and old exports without times are gone. Rows with
an earlier time stay out, unless you add --earlier.

Example: choir data lift --owner u247`
}

// Run lifts a tombstone.
func (c *dataLift) Run(ctx context.Context, t *cli.Terminal) error {
	var stone *store.Tombstone
	name, err := c.withForgetter(ctx, t, "lifting", func(h forgetter) (err error) {
		stone, err = h.LiftTombstone(ctx, c.Owner, c.Earlier)
		return err
	})
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"node": name, "tombstone": stone})
	}
	_, err = fmt.Fprintf(t.Out, "node %s: %s\n", name, tombstoneText(stone))
	return err
}
