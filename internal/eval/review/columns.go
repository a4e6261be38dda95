package review

import (
	"cmp"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// ColumnCounts holds a node's counts of data problems in the columns of a job's schema. The node
// sends them with its evaluation results, as part of its review.
type ColumnCounts struct {
	LeftOutRows, CheckedRows int64
	// PastRows is the number of rows from which the job's column statistics were computed. It is 0
	// if the node checked no rows against those statistics.
	PastRows int64
	Columns  []ColumnCount
}

// ColumnCount holds one node's counts of data problems in one column. It contains no values from
// the data. See [Column] for the meaning of the fields.
type ColumnCount struct {
	LeftOutRows, LeftOutValues, Beyond int64
	// PastBeyond is an upper bound on how many values were out of range when the column statistics
	// were computed. The current count (the `Beyond` field) is compared with it to detect an
	// unusual increase.
	PastBeyond int64
}

// A node encodes its ColumnCounts as a header of four integers, followed by four integers per
// column. The header holds LeftOutRows, CheckedRows, PastRows and a flag. The flag is 1 if PastRows
// is positive.
//
// The sum of the flags is the number of nodes that sent PastRows and PastBeyond. These nodes all
// send the same two values, so dividing the aggregated values by the sum of the flags recovers the
// originals.
const columnsHeaderLen, countsPerColumn = 4, 4

// ColumnsLen returns the number of integers that encode a node's ColumnCounts for the schema s.
func ColumnsLen(s *schemas.Schema) int { return columnsHeaderLen + countsPerColumn*len(s.Columns) }

// Integers encodes the counts as a list of integers that can be summed across nodes.
func (c *ColumnCounts) Integers() []int64 {
	all := []int64{c.LeftOutRows, c.CheckedRows, c.PastRows, min(c.PastRows, 1)}
	for _, one := range c.Columns {
		all = append(all, one.LeftOutRows, one.LeftOutValues, one.Beyond, one.PastBeyond)
	}
	return all
}

// readColumns decodes the sum of the nodes' ColumnCounts into r. A few out-of-range values are
// normal. Their count is therefore kept only if they are significantly more frequent than when the
// column statistics were computed.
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
// job's column statistics, or -1 if there are no such values.
func (r *Review) worstOutOfRange() int {
	at, maxBeyond := -1, int64(0)
	for i, c := range r.Columns {
		if c.Beyond > maxBeyond {
			at, maxBeyond = i, c.Beyond
		}
	}
	return at
}

// These thresholds decide when a column's statistics are considered outdated (see Review.Misfit).
// The fraction of out-of-range values must be at least 1/misfitOneIn, and their number must be at
// least minMisfitRows.
const misfitOneIn, minMisfitRows = 50, 10

// Misfit returns the column with the most out-of-range values in recent rows. The expected ranges
// come from the job's column statistics. ok is true only if there are enough such values to justify
// recomputing the statistics. r may be nil.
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
