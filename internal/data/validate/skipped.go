package validate

import "choir.example/internal/data/dialects"

// Skipped describes the bad rows that were left out, and what else of a file was not read.
type Skipped struct {
	Rows  int      `json:"rows"`            // their number
	First []string `json:"first,omitempty"` // the first five: file, line, column and what is wrong

	// With Schema.Grow: the number of rows that were left out because they have no label yet, or
	// no owner though one is required; the file's columns that the schema does not know; and the
	// optional ones that the file lacks.
	NoOutcome int      `json:"no_outcome,omitempty"`
	NoOwner   int      `json:"no_owner,omitempty"`
	Further   []string `json:"further_columns,omitempty"`
	Absent    []string `json:"absent_columns,omitempty"`

	// columns whose numbers may mean a thousand times as much
	Doubts []string `json:"doubts,omitempty"`
	// what looks wrong, and values that may not mean what they were read as
	Warnings []string `json:"warnings,omitempty"`
	// says that a boolean label has the same value in many rows, and never the other
	OneLabel string `json:"one_label,omitempty"`

	// With parse.Config.Earlier: what the table should remember now, and lines that say what is new
	// in it.
	Dialect *dialects.Dialect `json:"-"`
	Notes   []string          `json:"notes,omitempty"`
	// the zone that has replaced the schema's, by parse.Config.SetsZone; empty if none has
	Zone string `json:"-"`
}
