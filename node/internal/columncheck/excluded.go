package columncheck

import (
	"math"
	"reflect"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/node/store"
)

// exclusionCounter counts the rows and values of a table that a job's schema excludes.
type exclusionCounter struct {
	review.ColumnCounts
	terms      *schemas.Terms
	mismatches []columnMismatch
	converted  schemas.Row
	rows       int64
	item       int // the offset of an event log's item, or -1
}

// columnMismatch is a column of the job's schema that the table lacks or defines differently.
// Columns that the node computes from history are in no table, and are not mismatches.
type columnMismatch struct {
	*review.ColumnCount
	kind        schemas.Kind
	required    bool // rows without a value in this column are excluded
	table, into span
	// unlisted counts the rows of each value that an open category column does not list. It is nil
	// for other columns.
	unlisted map[float64]int64
}

// span is the range of indexes that a column's values occupy in a row.
type span struct{ from, to int }

func spanOf(s *schemas.Schema, column string) (p span) {
	p.from, p.to = s.Place(column)
	return p
}

func (p span) of(row schemas.Row) []float64 { return row[p.from:p.to] }

func newExclusionCounter(table, job *schemas.Schema) *exclusionCounter {
	l := &exclusionCounter{terms: schemas.NewTerms(table, job), converted: make(schemas.Row,
		job.Values()), item: -1}
	if table.Problem() == schemas.Events {
		l.item = table.LabelPlace()
	}
	l.Columns = make([]review.ColumnCount, len(job.Columns))
	for i, c := range job.Columns {
		same := func(own schemas.Column) bool { return own.Name == c.Name && reflect.DeepEqual(own, c) }
		summed := c.Name == job.Label && job.Problem() == schemas.Totals // the job's range is not for lines
		if !summed && !c.FromHistory && !slices.ContainsFunc(table.Columns, same) {
			d := columnMismatch{&l.Columns[i], c.Kind, c.Required || c.Name == job.Label,
				spanOf(table, c.Name), spanOf(job, c.Name), nil}
			if c.Open {
				d.unlisted = map[float64]int64{}
			}
			l.mismatches = append(l.mismatches, d)
		}
	}
	return l
}

// add counts one row of the table. If the job's schema excludes the whole row, only the columns
// that cause the exclusion are counted, and any other mismatches in the row are ignored.
func (l *exclusionCounter) add(row schemas.Row) {
	// A search has no item, and no job misses it.
	if len(l.mismatches) == 0 || l.item >= 0 && math.IsNaN(row[l.item]) {
		return
	}
	l.rows++
	kept := l.terms.Into(l.converted, row)
	if !kept {
		l.LeftOutRows++
	}
	for _, d := range l.mismatches {
		before, after := d.table.of(row), d.into.of(l.converted)
		had, has := d.present(before), d.present(after)
		switch {
		case !kept && d.required && has == 0:
			d.LeftOutRows++
		case !kept:
		case d.unlisted != nil && has < had:
			d.unlisted[before[0]]++
		case has < min(had, len(after)), d.kind == schemas.Numeric && has > 0 && before[0] != after[0]:
			d.LeftOutValues++
		}
	}
}

// finish adds the unlisted values of open columns to the counts. Call it after the last row.
//
// A draft leaves out rare values on purpose, and marks their column as open. Such values are
// therefore not counted, unless together they fill most rows. A value is rare if it is in fewer
// than 30 rows or 1 % of the rows. In a small table, a tenth of the rows is frequent enough.
func (l *exclusionCounter) finish() {
	frequent := max(5, min(30, l.rows/10), l.rows/100)
	for _, d := range l.mismatches {
		var rare int64
		for _, n := range d.unlisted {
			if n < frequent {
				rare += n
			} else {
				d.LeftOutValues += n
			}
		}
		if 2*rare > l.rows {
			d.LeftOutValues += rare
		}
	}
}

// present returns the number of values that are neither missing nor padding.
func (d columnMismatch) present(values []float64) (n int) {
	// A text is encoded as several numbers but counts as one value, so check only the first number.
	if d.kind == schemas.Text {
		values = values[:min(len(values), 1)]
	}
	for _, x := range values {
		if !math.IsNaN(x) && (x != 0 || d.kind != schemas.Sequence && d.kind != schemas.Text) {
			n++
		}
	}
	return n
}

// CountExcluded counts the rows and values that a job's schema excludes. It checks only the
// training and validation splits.
func CountExcluded(rows *store.Snapshot, job *schemas.Schema) (*review.ColumnCounts, error) {
	l := newExclusionCounter(rows.Schema(), job)
	if len(l.mismatches) == 0 {
		return &l.ColumnCounts, nil
	}
	err := rows.Scan(func(row schemas.Row, m *store.Meta) error {
		if m.Part != store.Held {
			l.add(row)
		}
		return nil
	})
	l.finish()
	return &l.ColumnCounts, err
}
