package columncheck

import (
	"context"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/schemafit"
	"choir.example/node/store"
)

// Findings describes mismatches between the node's rows and a job. It contains no values from the
// data.
type Findings struct {
	Job   string `json:"job"`
	Table string `json:"table"`
	Rows  int64  `json:"rows"` // number of training and validation rows
	// LeftOutRows is the number of rows that the job cannot use, because its schema does not accept
	// their label or one of their required values.
	LeftOutRows int64              `json:"left_out_rows,omitempty"`
	LeftOut     []schemafit.Column `json:"left_out,omitempty"`
	// Odd lists the columns whose values are much larger or smaller on this node than in the rest
	// of the federation.
	Odd []schemafit.Outlier `json:"odd,omitempty"`
	// Told is true if the columns in Odd are reported to the coordinators.
	Told bool `json:"told,omitempty"`
	// Baskets is true for a basket recommender. LeftOutRows then counts the rows with new items.
	Baskets bool `json:"baskets,omitempty"`
	// Proposed is true if the node proposes new values for the job's schema.
	Proposed bool `json:"proposed,omitempty"`
}

// Lines formats the findings for the node owner. Watch.Alerts has the fix for outliers.
func (f Findings) Lines() (lines []advice.Text) {
	for _, outlier := range f.Odd[:min(len(f.Odd), schemafit.MaxNamed)] {
		line := advice.New("column ", outlier.Column, " of table ", f.Table, " does not match job ",
			f.Job, ": ", outlier.How)
		if f.Told {
			line = advice.New(line, "; this is reported to the coordinators")
		}
		lines = append(lines, line)
	}
	export := advice.New(schemafit.AwaitProposals(f.Proposed), "run ",
		schemafit.ExportCommand(f.Table), " and send FILE to the job's operator")
	if f.Baskets && f.LeftOutRows > 0 {
		lines = append(lines, advice.New("job ", f.Job, ": ",
			schemafit.DescribeNewItems(f.LeftOutRows), ". To train on them, ", export))
	}
	if len(f.LeftOut) > 0 && !f.Baskets {
		lines = append(lines, advice.New("the schema of job ", f.Job,
			" does not fully cover this node's ", f.Rows, " rows: ",
			schemafit.DescribeExcluded(f.LeftOutRows, f.LeftOut), ". If the rows are correct, ", export,
			", who can run ", advice.Choir("job show JOB", f.Job), " to see what to do with it"))
	}
	return lines
}

// inspect scans a table once and returns its mismatches with the job. A column is no outlier while
// its numbers are like those that the owner has confirmed.
func (j *trackedJob) inspect(
	ctx context.Context, rows *store.Snapshot, confirmed map[string]validate.TypicalRange,
) (Findings, error) {
	type watched struct {
		job, confirmed validate.UnitCheck
		name           string
		place          int
	}
	var numbers []watched
	table := rows.Schema()
	for _, c := range j.schema.Columns {
		// Lines are smaller than totals.
		summed := c.Name == j.schema.Label && j.schema.Problem() == schemas.Totals
		if u, ok := j.Usual[c.Name]; ok && !summed && c.Since == "" { // dates have no unit
			if p := spanOf(table, c.Name); p.to > 0 {
				numbers = append(numbers, watched{validate.UnitCheck{Typical: u.TypicalRange},
					validate.UnitCheck{Typical: confirmed[c.Name]}, c.Name, p.from})
			}
		}
	}
	f := Findings{Job: j.Job, Table: table.Name, Baskets: j.Baskets,
		Rows: int64(rows.Count(store.Train) + rows.Count(store.Validation))}
	left, arrived := newExclusionCounter(table, j.schema), int64(0)
	if len(numbers)+len(left.mismatches) == 0 {
		return f, nil
	}
	seen := 0
	err := rows.Scan(func(row schemas.Row, m *store.Meta) error {
		for i := range numbers {
			n := &numbers[i]
			if m.Arrived != arrived {
				n.job.EndImport()
				n.confirmed.EndImport()
			}
			n.job.Number(row[n.place]) // check the raw value, without clipping it to the job's range
			n.confirmed.Number(row[n.place])
		}
		arrived = m.Arrived
		if m.Part != store.Held {
			left.add(row)
		}
		if seen++; seen%1024 == 0 {
			return ctx.Err()
		}
		return nil
	})
	for i := range numbers {
		n := &numbers[i]
		if _, ok := confirmed[n.name]; ok && n.confirmed.Check("") == nil {
			continue
		}
		if d := n.job.Check("most of the federation's rows"); d != nil {
			f.Odd = append(f.Odd, schemafit.Outlier{Column: n.name, How: d.Message})
		}
	}
	left.finish()
	f.LeftOutRows = left.LeftOutRows
	for i, c := range left.Columns {
		if c.LeftOutRows+c.LeftOutValues > 0 {
			f.LeftOut = append(f.LeftOut, schemafit.Column{Name: j.schema.Columns[i].Name,
				Rows: c.LeftOutRows, Values: c.LeftOutValues})
		}
	}
	return f, err
}
