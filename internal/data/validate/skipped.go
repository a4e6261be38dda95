package validate

import "choir.example/internal/data/dialects"

// Skipped reports the rows and columns of a file that were not read, and any validation warnings.
type Skipped struct {
	Rows  int      `json:"rows"`            // number of skipped bad rows
	First []string `json:"first,omitempty"` // the first five errors, with file, line and column

	// The next four fields are set only if the schema can grow (Schema.Grow):
	//
	//   - `NoOutcome` counts the rows that were skipped because they have no label yet.
	//   - `NoOwner` counts the rows that were skipped because they lack a required row owner.
	//   - `Further` lists the file's columns that are not in the schema.
	//   - `Absent` lists the optional columns that the file lacks.
	//
	// In any event log, `NoOutcome` counts the rows with neither an item nor a search term, and
	// `NoOwner` the other rows with neither a session nor a customer.
	NoOutcome int      `json:"no_outcome,omitempty"`
	NoOwner   int      `json:"no_owner,omitempty"`
	Further   []string `json:"further_columns,omitempty"`
	Absent    []string `json:"absent_columns,omitempty"`

	// SeparatorWarnings names columns whose decimal separator may be a thousands separator.
	SeparatorWarnings []string `json:"doubts,omitempty"`
	// Warnings holds validation warnings, including those about ambiguous values.
	Warnings []string `json:"warnings,omitempty"`
	// OneLabel holds a warning if a boolean label has only one of its two values, despite many
	// rows.
	OneLabel string `json:"one_label,omitempty"`

	// `Dialect` holds the format options that the table should now save. `Notes` describes how they
	// differ from the previously saved options. Both fields are set only if the caller passed the
	// previous options in parse.Config.Earlier.
	Dialect *dialects.Dialect `json:"-"`
	Notes   []string          `json:"notes,omitempty"`
	// Zone is the time zone that replaced the schema's zone for this file, or "" if none did. The
	// zone can be replaced only if parse.Config.SetsZone is true.
	Zone string `json:"-"`
}
