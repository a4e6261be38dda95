package view

import (
	"fmt"
	"io"
	"time"

	"choir.example/internal/present/format"
	"choir.example/node"
	"choir.example/node/store"
)

// PrintHiddenRows says why expired rows are not destroyed, and what to do.
func PrintHiddenRows(w io.Writer, all []store.Expiry) {
	for _, e := range all {
		if e.Why != "" {
			fmt.Fprintf(w, "table %s hides %s from before %s: %s\n", e.Table,
				format.Count(e.Hidden, "expired row"), e.Before.Format(time.RFC3339), e.Why)
		}
	}
}

// PrintTableRows prints a line for each of several tables, and the doubts about their rows.
func PrintTableRows(w io.Writer, tables []store.Table) {
	for _, table := range tables {
		switch {
		case len(tables) == 1:
		case len(table.Rows) == 0:
			fmt.Fprintf(w, "table %s: cannot be opened\n", table.Name)
		default:
			fmt.Fprintf(w, "table %s: %s for training, %d for validation, %d held back\n", table.Name,
				format.Count(table.Rows[node.Train], "row"),
				table.Rows[node.Validation], table.Rows[node.Held])
		}
		for _, warning := range table.Doubts {
			fmt.Fprintf(w, "warning: table %s, %s\n", table.Name, warning)
		}
		if len(table.Doubts) > 0 {
			fmt.Fprintln(w, "hint: if those rows are right, send them again with --as-is or ?as_is; "+
				"if not, send them corrected, with the same keys; without a key, choir data delete removes "+
				"a whole import, and all rows by HTTP are one")
		}
	}
}

// PrintZones prints the time zones of the tables that have one.
func PrintZones(w io.Writer, tables []store.Table) {
	for _, table := range tables {
		if table.Zone != "" {
			fmt.Fprintf(w, "table %s takes hours and days in zone %s\n", table.Name, table.Zone)
		}
	}
}
