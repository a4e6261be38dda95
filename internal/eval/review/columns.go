package review

import (
	"cmp"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// ColumnCounts is the section of a node's review that counts data problems in the columns of a
// job's schema.
type ColumnCounts struct {
	LeftOutRows, CheckedRows int64
	PastRows                 int64 // rows that the statistics are based on; 0 if no rows were checked
	Columns                  []ColumnCount
}

// ColumnCount holds one node's counts for a column; see Column for the fields. It contains no
// values from the data.
type ColumnCount struct {
	LeftOutRows, LeftOutValues, Beyond int64
	// PastBeyond is an upper bound on the number of out-of-range values among the rows that the
	// statistics are based on (ColumnCounts.PastRows).
	PastBeyond int64
}

// The column section of a review starts with the three counts in ColumnCounts, followed by a flag
// that is 1 if PastRows is positive. PastRows and PastBeyond are the same on all nodes that report
// them. To recover them after aggregation, their sums are divided by the sum of the flags, which is
// the number of those nodes.
const columnsHeaderLen, countsPerColumn = 4, 4

// ColumnsLen returns the number of integers in the column section of a review.
func ColumnsLen(s *schemas.Schema) int { return columnsHeaderLen + countsPerColumn*len(s.Columns) }

// Integers encodes the counts as the column section of a review.
func (c *ColumnCounts) Integers() []int64 {
	all := []int64{c.LeftOutRows, c.CheckedRows, c.PastRows, min(c.PastRows, 1)}
	for _, one := range c.Columns {
		all = append(all, one.LeftOutRows, one.LeftOutValues, one.Beyond, one.PastBeyond)
	}
	return all
}

// readColumns decodes the sum of the nodes' column sections into r. A few values always fall
// outside the range of any statistics, so Column.Beyond is set only if such values have become
// significantly more frequent.
func (r *Review) readColumns(s *schemas.Schema, sums []int64) {
	r.LeftOutRows, r.CheckedRows = sums[0], sums[1]
	nodes := max(sums[3], 1)
	for i := range s.Columns {
		of := sums[columnsHeaderLen+countsPerColumn*i:]
		c := Column{Name: s.Columns[i].Name, LeftOutRows: of[0], LeftOutValues: of[1]}
		if validate.RateIncreased(of[2], r.CheckedRows, of[3]/nodes, sums[2]/nodes) {
			c.Beyond = of[2]
		}
		if c != (Column{Name: c.Name}) {
			r.Columns = append(r.Columns, c)
		}
	}
	slices.SortStableFunc(r.Columns, func(a, b Column) int {
		return cmp.Or(cmp.Compare(b.LeftOutRows, a.LeftOutRows),
			cmp.Compare(b.LeftOutValues+b.Beyond, a.LeftOutValues+a.Beyond))
	})
	if len(r.Columns) > MaxColumns {
		if at := r.worstOutOfRange(); at >= MaxColumns {
			r.Columns[MaxColumns-1] = r.Columns[at]
		}
		r.Columns = slices.Clone(r.Columns[:MaxColumns])
	}
}

// worstOutOfRange returns the index of the column with the most values outside the range of the
// statistics, or -1 if there are no such values.
func (r *Review) worstOutOfRange() int {
	at, maxBeyond := -1, int64(0)
	for i, c := range r.Columns {
		if c.Beyond > maxBeyond {
			at, maxBeyond = i, c.Beyond
		}
	}
	return at
}

// Misfit reports a column only if enough of its checked values are out of range: at least one in
// every misfitOneIn, and at least minMisfitRows in total.
const misfitOneIn, minMisfitRows = 50, 10

// Misfit returns the column in which the largest number of recent values are outside the range of
// the job's statistics. ok is true only if there are enough such values to justify recomputing the
// statistics. r may be nil.
func (r *Review) Misfit() (column string, ok bool) {
	if r == nil {
		return "", false
	}
	at := r.worstOutOfRange()
	if at < 0 || r.Columns[at].Beyond < max(minMisfitRows, r.CheckedRows/misfitOneIn) {
		return "", false
	}
	return r.Columns[at].Name, true
}
