package readers

import (
	"fmt"
	"io"
	"math"
	"strings"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// readForJob reads a file so that its rows are the same as if they had been imported into a node's
// table and then read by a job. It parses the file with the table's schema and converts each row to
// the job's schema. New values never extend the job's schema.
func (f Format) readForJob(
	r io.Reader, name string, job, table *schemas.Schema, p parse.Parser,
	each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	if !table.Grow {
		return f.read(r, name, table, p, each)
	}
	p.Growth = growth.New(table)
	terms, left := schemas.Confining(job), 0
	skipped, err := f.read(r, name, table, p, func(line int, row schemas.Row) error {
		confined := make(schemas.Row, len(row))
		// Skip the row if its label or a required value is not in the job's schema. Unlabelled
		// input is never skipped, because prediction needs an output for every row.
		// Nor is a row that waits for its label, because it is an event of the history.
		waiting := job.History != nil && math.IsNaN(row[job.LabelPlace()])
		valid := terms.Into(confined, row)
		if !valid && job.Problem() == schemas.Events { // a search needs no item
			valid = schemas.EventPlaces(job).HasAction(confined)
		}
		if !valid && !p.Unlabelled && !waiting {
			left++
			return nil
		}
		return each(line, confined)
	})
	if beyond := unknownValuesWarning(p.Growth.Grown(), left); err == nil && beyond != "" {
		skipped.Warnings = append(skipped.Warnings, name+": "+beyond)
	}
	return skipped, err
}

// unknownValuesWarning returns a warning about the values in a file that the job's schema does not
// cover, or "" if there are none. `left` is the number of rows that were skipped because of such
// values.
func unknownValuesWarning(grown growth.Grown, left int) (text string) {
	var columns []string
	for _, c := range grown {
		if c.Added > 0 || c.Range != nil {
			columns = append(columns, c.Column)
		}
	}
	if columns == nil {
		return ""
	}
	text = fmt.Sprintf("some values of %.200s are not in the schema; unknown categories and tokens "+
		"are treated as missing, and numbers are clipped to their range", strings.Join(columns, ", "))
	switch left {
	case 0:
		return text
	case 1:
		return text + "; 1 row was skipped because its label or a required value is not in the schema"
	}
	return fmt.Sprintf("%s; %d rows were skipped because their label or a required value is not in "+
		"the schema", text, left)
}
