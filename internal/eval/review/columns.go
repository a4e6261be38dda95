package review

import (
	"cmp"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// ColumnCounts is a node's part of a review that is about the columns of a job's schema.
type ColumnCounts struct {
	LeftOutRows, CheckedRows int64
	PastRows                 int64 // rows behind the statistics; 0 if no rows were checked
	Columns                  []ColumnCount
}

// ColumnCount is as Column, and holds no value.
type ColumnCount struct {
	LeftOutRows, LeftOutValues, Beyond int64
	PastBeyond                         int64 // the most of PastRows that would count as Beyond
}

// The section begins with the fields of ColumnCounts, and with a 1 if it has PastRows. The counts
// of the past are the same on all nodes, so their sums are divided by the sum of those ones.
const columnsHeaderLen, countsPerColumn = 4, 4

// ColumnsLen is the number of integers in the section about columns.
func ColumnsLen(s *schemas.Schema) int { return columnsHeaderLen + countsPerColumn*len(s.Columns) }

// Integers returns the section.
func (c *ColumnCounts) Integers() []int64 {
	all := []int64{c.LeftOutRows, c.CheckedRows, c.PastRows, min(c.PastRows, 1)}
	for _, one := range c.Columns {
		all = append(all, one.LeftOutRows, one.LeftOutValues, one.Beyond, one.PastBeyond)
	}
	return all
}

// readColumns takes the sum of the nodes' sections. Any statistics leave a few values beyond them,
// so Beyond is kept only where chance does not explain it.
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

// worstOutOfRange returns the index of the column with the most values beyond the statistics, or
// -1.
func (r *Review) worstOutOfRange() int {
	at, maxBeyond := -1, int64(0)
	for i, c := range r.Columns {
		if c.Beyond > maxBeyond {
			at, maxBeyond = i, c.Beyond
		}
	}
	return at
}

// A misfit takes one in so many of the newest rows, and at least so many rows.
const misfitOneIn, minMisfitRows = 50, 10

// Misfit returns the column whose newest values the statistics fit least, if that is worth new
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
