// Package plansfile reads the planned inputs of a forecast, for choir predict and for nodes.
package plansfile

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
)

// Read reads a file of plans into rows of a release's schema. It must have all of
// totals.PlanColumns, so that a misspelt name does not pass as a missing value.
func Read(
	r io.Reader, name string, kind readers.Format, how readers.CSV, release *schemas.Schema,
	warn func(string), each func(*readers.Scoring, schemas.Row) error,
) error {
	s, wanted := *release, totals.PlanColumns(release)
	s.Columns = slices.Clone(s.Columns)
	for i := range s.Columns {
		s.Columns[i].Required = false
	}
	warned := map[string]bool{}
	file := &readers.Scoring{Unknown: func(column, why, taken string) {
		if !warned[column] && slices.Contains(wanted, column) {
			warned[column] = true
			warn(fmt.Sprintf("%s: column %s: %s; %s", name, column, why, taken))
		}
	}}
	how.AsIs, how.Unlabelled = true, true
	skipped, err := kind.ReadForScoring(r, name, &s, how, file,
		func(_ int, row schemas.Row) error { return each(file, row) })
	for _, text := range slices.Concat(skipped.Warnings, skipped.SeparatorWarnings) {
		warn(text)
	}
	if err == nil && skipped.Rows > how.SkipBad && len(skipped.First) > 0 {
		err = errors.New(skipped.First[0]) // an import may skip a last row as a footer
	}
	for _, column := range skipped.Absent {
		if err == nil && slices.Contains(wanted, column) {
			err = fmt.Errorf("%s has no column %s; plans need the columns %s, although cells may be empty",
				name, column, strings.Join(wanted, ", "))
		}
	}
	return err
}
