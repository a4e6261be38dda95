package readers

import (
	"fmt"
	"io"
	"strings"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// readForJob reads a file as a table would, and passes on its rows as a job gets them from that
// table. The job's schema does not grow.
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
		if !terms.Into(confined, row) && !p.Unlabelled { // a prediction answers all rows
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

// unknownValuesWarning says what has become of the values that a job's schema lacks; empty if none.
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
	text = fmt.Sprintf("the schema lacks values of %.200s; new words count as missing, and numbers "+
		"as the end of their range", strings.Join(columns, ", "))
	switch left {
	case 0:
		return text
	case 1:
		return text + "; 1 row is left out for its label or a required value"
	}
	return fmt.Sprintf("%s; %d rows are left out for their label or a required value", text, left)
}
