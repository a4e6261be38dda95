// Package tablespec holds the parts of a table's schema that a job's schema omits, such as the key.
// Coordinators store them with the job, so that any operator can rebuild the table's schema.
package tablespec

import (
	"encoding/json"
	"fmt"
	"slices"

	"choir.example/internal/data/merge"
	"choir.example/internal/data/schemas"
)

// MaxBytes limits the encoded settings, which are part of a Raft log entry.
const MaxBytes = 16 << 10

// Settings is what schemas.Schema.WithoutKeys removes. Its only values from rows are statuses.
type Settings struct {
	Grow      bool `json:"grow,omitempty"`
	FoldWidth bool `json:"foldWidth,omitempty"`
	FoldIDs   bool `json:"foldIds,omitempty"`
	TestSplit bool `json:"testSplit,omitempty"`
	// LogPredictions is only for invitations, whose terms disclose it. Nodes ignore it in an offer.
	LogPredictions bool `json:"logPredictions,omitempty"`
	ReplaceGroups  bool `json:"replaceGroups,omitempty"`
	// NoneOf and Pending are those of the label.
	NoneOf  []string `json:"noneOf,omitempty"`
	Pending []string `json:"pending,omitempty"`
	// Omitted holds the key columns that the job's schema lacks entirely.
	Omitted []schemas.Column `json:"omitted,omitempty"`
	// Key, Shareable and Aliases describe the other columns, by name.
	Key       []string            `json:"key,omitempty"`
	Shareable []string            `json:"shareable,omitempty"`
	Aliases   map[string][]string `json:"aliases,omitempty"`
	// CancelledAliases maps the aliases of the columns that mark cancelled lines to their names.
	CancelledAliases map[string]string `json:"cancelledAliases,omitempty"`
	// Merged is true once a merge or a proposal has added to the job's schema. Job updates then keep
	// the values and ranges that the schema file lacks.
	Merged bool `json:"merged,omitempty"`
	// Local names the columns in which a job of version 6 lists rare values. An invitation must not
	// pass them on unasked.
	Local []string `json:"local,omitempty"`
}

// Of returns the settings of a table's schema.
func Of(table *schemas.Schema) Settings {
	s := Settings{Grow: table.Grow, FoldWidth: table.FoldWidth, TestSplit: table.TestSplit,
		LogPredictions: table.LogPredictions, ReplaceGroups: table.ReplaceGroups,
		FoldIDs: table.FoldIDs,
		NoneOf:  table.LabelColumn().NoneOf, Pending: table.LabelColumn().Pending,
		Aliases: map[string][]string{}, CancelledAliases: map[string]string{}}
	for _, c := range table.Columns {
		if schemas.IsOnlyKey(&c) {
			s.Omitted = append(s.Omitted, c)
			continue
		}
		if c.Key {
			s.Key = append(s.Key, c.Name)
		}
		if c.Shareable {
			s.Shareable = append(s.Shareable, c.Name)
		}
		if len(c.Aliases) > 0 {
			s.Aliases[c.Name] = c.Aliases
		}
		for _, alias := range c.Aliases {
			if c.Cancelled && table.Problem() == schemas.Totals {
				s.CancelledAliases[alias] = c.Name
			}
		}
	}
	return s
}

// Encode returns the settings as JSON.
func (s Settings) Encode() []byte {
	b, _ := json.Marshal(s) // cannot fail: a valid schema has only finite numbers
	return b
}

// Parse decodes the result of Encode. Empty input, as in a job from an older client, gives zero
// settings.
func Parse(b []byte) (s Settings, err error) {
	if len(b) == 0 {
		return s, nil
	}
	if err := json.Unmarshal(b, &s); err != nil {
		return Settings{}, fmt.Errorf("parse table settings: %w", err)
	}
	return s, nil
}

// Table returns the schema of a table that has these settings and the columns of a job's schema.
func (s Settings) Table(job *schemas.Schema) (*schemas.Schema, error) {
	job = schemas.WithoutHistoryColumns(job)
	table := *job
	table.NoCustomers = false // only a table's owner may declare this
	table.Grow, table.FoldWidth, table.TestSplit = s.Grow, s.FoldWidth, s.TestSplit
	table.Columns = slices.Concat(job.Columns, s.Omitted)
	for i := range job.Columns {
		c := &table.Columns[i]
		c.Key, c.Shareable = slices.Contains(s.Key, c.Name), slices.Contains(s.Shareable, c.Name)
		c.Aliases, c.Digest, c.Dim = s.Aliases[c.Name], "", 0
	}
	table.LogPredictions = s.LogPredictions && schemas.HasRecords(&table)
	table.FoldIDs = s.FoldIDs
	table.ReplaceGroups = s.ReplaceGroups
	label := table.LabelColumn()
	label.NoneOf, label.Pending = s.NoneOf, s.Pending
	return schemas.ParseSchema(table.Encode())
}

// Extend is merge.Extend for a job's schema. Spellings that the table treats as equal count as one
// value.
func (s Settings) Extend(job *schemas.Schema, sources ...merge.Source) (*schemas.Schema, error) {
	base := *job
	base.Grow, base.FoldWidth = s.Grow, s.FoldWidth
	wider, err := merge.Extend(&base, sources...)
	if err != nil {
		return nil, err
	}
	wider.Grow, wider.FoldWidth = job.Grow, job.FoldWidth
	return wider, nil
}
