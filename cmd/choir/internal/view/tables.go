package view

import (
	"fmt"
	"io"
	"strings"
	"time"

	"choir.example/internal/present/format"
	"choir.example/node/store"
)

// PrintHiddenRows prints why expired rows have been hidden but not yet destroyed, and what to do
// about it.
func PrintHiddenRows(w io.Writer, all []store.Expiry) {
	for _, e := range all {
		if e.Why != "" {
			fmt.Fprintf(w, "table %s has %s from before %s, hidden but not yet destroyed: %s\n", e.Table,
				format.Count(e.Hidden, "expired row"), ExpiredBefore(e), e.Why)
		}
	}
}

// ExpiredBefore returns the times before which a table's rows have expired.
func ExpiredBefore(e store.Expiry) string {
	var times []string
	if !e.Before.IsZero() {
		times = append(times, e.Before.Format(time.RFC3339))
	}
	if !e.GuestsBefore.IsZero() {
		times = append(times, e.GuestsBefore.Format(time.RFC3339)+" (guests, by arrival)")
	}
	return strings.Join(times, " or ")
}

// PrintGuestRetention prints how long each event log keeps its guests' events. This is the only
// retention period that applies without being configured.
func PrintGuestRetention(w io.Writer, all []store.Expiry) {
	const day = 24 * 60 * 60
	for _, e := range all {
		period := format.ShortDurations((time.Duration(e.GuestSeconds) * time.Second).String())
		if e.GuestSeconds%day == 0 {
			period = format.Count(e.GuestSeconds/day, "day")
		}
		if e.GuestSeconds > 0 {
			fmt.Fprintf(w, "table %s: guests' events expire %s after they arrive (keep_guests)\n",
				e.Table, period)
		}
	}
}

// PrintTableRows prints the row counts of each table, if there are several, and the validation
// warnings of each table.
func PrintTableRows(w io.Writer, tables []store.Table) {
	for _, table := range tables {
		switch {
		case len(tables) == 1:
		case len(table.Rows) == 0:
			fmt.Fprintf(w, "table %s: cannot be opened\n", table.Name)
		default:
			fmt.Fprintf(w, "table %s: %s for training, %d for validation, %d held out\n", table.Name,
				format.Count(table.Rows[store.Train], "row"),
				table.Rows[store.Validation], table.Rows[store.Held])
		}
		if table.Waiting > 0 {
			fmt.Fprintf(w, "table %s also has %s waiting for an outcome\n", table.Name,
				format.Count(table.Waiting, "row"))
		}
		for _, warning := range table.Warnings {
			fmt.Fprintf(w, "warning: table %s, %s\n", table.Name, warning)
		}
		if len(table.Warnings) > 0 {
			fmt.Fprintln(w, "hint: if those rows are correct, send them again with --as-is (over HTTP, "+
				"add ?as_is to the URL). If they are wrong, send corrected rows with the same keys. If the "+
				"table has no key column, remove the whole import with choir data delete instead (all rows "+
				"sent over HTTP count as one import)")
		}
	}
}

// PrintZones prints the time zones of the tables that have one.
func PrintZones(w io.Writer, tables []store.Table) {
	for _, table := range tables {
		if table.Zone != "" {
			fmt.Fprintf(w, "table %s computes hours and days in time zone %s\n", table.Name, table.Zone)
		}
	}
}
