package datacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/node"
	"choir.example/node/store"
)

// showCommand implements `choir data show`.
type showCommand struct{ ownerFlags }

// Help returns the detailed text for --help.
func (showCommand) Help() string {
	return `Searches every table that has an owner column, and the node's stored predictions. The output
includes hidden rows, and lists any data that could not be searched, with a fix. Keys and hashed ids
are stored only as hashes, as are texts unless their column is set to keep them. The command also
lists the models that were trained on the rows. For this it queries a coordinator about the whole
node, not about the customer. It works whether or not the node is running.

In an event log, --owner includes the guest events in the customer's sessions, such as those before
signing in. --session shows the events of one session that name no customer.

In a choir up directory, the command shows one shop, which is the first shop unless you pass --node.
Without --node, if another shop holds the id, the command names that shop and exits with code 1.

Example: choir data show --owner u247`
}

// ChooseNode defaults to the first shop.
func (c *showCommand) ChooseNode(t *cli.Terminal) error { return c.ChooseFirst(t) }

// Run prints a customer's rows.
func (c *showCommand) Run(ctx context.Context, t *cli.Terminal) error {
	name, o, err := runOwnerQuery(ctx, t, c.Flag, c.OutputFlag,
		func(h *node.Controller) (*store.Owned, error) { return h.ShowOwner(ctx, c.id()) }, false,
		true)
	if err != nil {
		return err
	}
	elsewhere := checkOtherShops(ctx, t, c.Flag, c.id(), "choir data show "+c.option(), false)
	if c.JSON() {
		return errors.Join(o.Err(), elsewhere)
	}
	// Messages go through a writer that decodes names, such as Punycode, for display. The
	// customer's rows must be printed verbatim, so they bypass it and go directly to t.Out.
	messages := cli.ShowNames(t.Out)
	fmt.Fprintf(messages, "node %s holds %s of this %s\n", name, format.Count(o.Count(), "row"),
		c.noun())
	for _, table := range o.Tables {
		err = errors.Join(err, printOwned(t.Out, "table", table))
	}
	for _, model := range o.Predictions {
		err = errors.Join(err, printOwned(t.Out, predictionNoun(model)+"s of model", model))
	}
	c.printLimits(messages, o)
	printTrainedModels(messages, name, o)
	return errors.Join(err, o.Err(), elsewhere)
}

func predictionNoun(of store.OwnedRows) string {
	if of.Logged {
		return "logged prediction"
	}
	return "stored prediction"
}

// printOwned prints a customer's rows from one table, or the customer's stored predictions from one
// model.
func printOwned(w io.Writer, what string, rows store.OwnedRows) error {
	if rows.Count == 0 {
		return nil
	}
	fmt.Fprintf(w, "\n%s %s: %s", what, names.Display(rows.Name), format.Count(rows.Count, "row"))
	if len(rows.Hashed) > 0 {
		fmt.Fprintf(w, "; stored only as hashes: %s", strings.Join(rows.Hashed, ", "))
	}
	if len(rows.Encoded) > 0 {
		fmt.Fprintf(w, "; also cached as embeddings: %s", strings.Join(rows.Encoded, ", "))
	}
	fmt.Fprintln(w)
	if len(rows.History) > 0 {
		fmt.Fprintf(w, "history features (label means, counts, recency) may summarise these rows by %s; "+
			"they are not stored with the rows\n", strings.Join(rows.History, ", "))
	}
	tab := cli.NewDataTable(append([]string{"FROM", "ARRIVED", "SPLIT"}, rows.Columns...)...)
	for _, row := range rows.Rows {
		part := string(row.Part)
		if row.Hidden {
			part += " (hidden)"
		} else if row.Waiting {
			part += " (waiting)"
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
			return "(image; use -o json to get it)"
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
