package client

import (
	"cmp"
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
)

// ListFlags are the flags of commands that fetch a list from the coordinators.
type ListFlags struct {
	ContextFlag
	cli.OutputFlag
}

// Listing describes how to fetch a list from a coordinator and how to print it. E is the type of an
// entry as the coordinator sends it. T is the type of a row in the JSON output.
type Listing[E, T any] struct {
	Key       string // JSON key of the list
	EmptyText string // printed in place of an empty table
	Get       func(*Federation, context.Context) ([]E, error)
	Row       func(E) T
	Head      []string      // column headers
	Cells     func(T) []any // nil leaves the row out of the table
	// Omitted optionally returns a line that summarises the entries that Get omits, or "".
	Omitted func(context.Context, *Federation) string
}

// Print fetches the list, prints it in the selected output format, and returns the rows.
func (l Listing[E, T]) Print(ctx context.Context, t *cli.Terminal, c ListFlags) ([]T, error) {
	f, err := c.Open(t)
	if err != nil {
		return nil, err
	}
	entries, err := l.Get(f, ctx)
	if err != nil {
		return nil, Explain(err)
	}
	rows, table := []T{}, cli.NewTable(l.Head...)
	for _, e := range entries {
		r := l.Row(e)
		rows = append(rows, r)
		if cells := l.Cells(r); cells != nil {
			table.Add(cells...)
		}
	}
	if c.JSON() {
		return rows, cli.PrintJSON(t.Out, map[string]any{l.Key: rows})
	}
	omitted := ""
	if l.Omitted != nil {
		omitted = l.Omitted(ctx, f)
	}
	err = table.Print(t.Out, cmp.Or(omitted, l.EmptyText))
	if err == nil && omitted != "" && len(rows) > 0 {
		_, err = fmt.Fprintln(t.Out, omitted)
	}
	return rows, err
}
