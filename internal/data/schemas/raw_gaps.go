package schemas

import (
	"math"
	"slices"

	"choir.example/internal/encoding/canon"
)

// WithGaps returns a copy of the statistics t that replaces missing values in the way that an
// imported model expects. t must belong to a model that takes raw inputs.
//
// `gaps` maps column names to replacement values. For a category column, the value is the index
// after the last category. For other columns, it is the constant that the model's imputer fills in.
// Columns that are not in the map keep their default replacement.
func WithGaps(t *Statistics, gaps map[string]float32) *Statistics {
	own := *t
	own.columns = slices.Clone(t.columns)
	for i := range t.schema.Columns {
		c := &t.schema.Columns[i]
		if gap, ok := gaps[c.Name]; ok && t.schema.takesGap(c, gap) {
			own.columns[i].gap = &gap
		}
	}
	return &own
}

func (s *Schema) takesGap(c *Column, gap float32) bool {
	return s.view.raw == InputsRaw && s.isRaw(c) && c.Name != s.Label && gap-gap == 0 &&
		(c.Kind != Category || gap == float32(len(c.Categories)))
}

// gapColumns returns the indices of the columns for which an imported model has its own replacement
// for missing values.
func (t *Statistics) gapColumns() (columns []int) {
	for i := range t.columns {
		if t.columns[i].gap != nil {
			columns = append(columns, i)
		}
	}
	return columns
}

// writeGaps encodes the values that an imported model substitutes for missing inputs. It identifies
// each column by its position among the model's inputs, not in the schema. Positions in the schema
// can change, because the model may later get a schema with different key and owner columns.
func (t *Statistics) writeGaps(w *canon.Writer) {
	if t.gapColumns() == nil {
		return
	}
	w.Uint(uint64(len(t.gapColumns())))
	for at, i := range t.schema.rawColumns() {
		if gap := t.columns[i].gap; gap != nil {
			w.Uint(uint64(at))
			w.Uint(uint64(math.Float32bits(*gap)))
		}
	}
}

func (t *Statistics) readGaps(r *canon.Reader) {
	columns, next, n := t.schema.rawColumns(), uint64(0), r.Len(2)
	if n == 0 {
		r.Fail("encoding version 3 requires at least one fill value for missing inputs")
	}
	for range n {
		at, bits := r.Uint(), r.Uint()
		gap := math.Float32frombits(uint32(bits))
		if at < next || at >= uint64(len(columns)) || bits > math.MaxUint32 ||
			!t.schema.takesGap(&t.schema.Columns[columns[at]], gap) {
			r.Fail("a fill value for missing inputs does not match its column")
			return
		}
		t.columns[columns[at]].gap, next = &gap, at+1
	}
}

// rawColumns returns the indices of the columns that are each passed to the model as one raw
// (unscaled) number.
func (s *Schema) rawColumns() (columns []int) {
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Name != s.Label && s.isRaw(c) {
			columns = append(columns, i)
		}
	}
	return columns
}
