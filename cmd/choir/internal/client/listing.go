package client

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
)

// ListFlags are the flags of commands that list what the coordinators know.
type ListFlags struct {
	ContextFlag
	cli.OutputFlag
}

// Listing says how to get a list from a coordinator and how to print it. E is an entry as the
// coordinator sends it, T the row that programs get.
type Listing[E, T any] struct {
	Key       string // the list's key in JSON
	EmptyText string // printed in place of an empty table
	Get       func(*Federation, context.Context) ([]E, error)
	Row       func(E) T
	Head      []string // names of the table's columns
	Cells     func(T) []any
}

// Print gets the list and prints it as the flags say.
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
		table.Add(l.Cells(r)...)
	}
	if c.JSON() {
		return rows, cli.PrintJSON(t.Out, map[string]any{l.Key: rows})
	}
	return rows, table.Print(t.Out, l.EmptyText)
}
