package validate

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// Checker validates the values of a file against its schema's columns and the table's history. A
// reader calls NextRow, then Text and Value for each field, and Check after the last row.
type Checker struct {
	Line *int // of the current row; the reader keeps it up to date

	schema  *schemas.Schema
	review  *Review
	asIs    bool
	columns []Column
	row     int   // a number for the current row; never 0
	lacking []int // for each column, the last row that did not have it
}

// NewChecker returns the checker of one file. The review may be nil. asIs says that the user has
// confirmed the file.
func NewChecker(s *schemas.Schema, review *Review, asIs bool) Checker {
	return Checker{Line: new(int), schema: s, review: cmp.Or(review, &Review{}), asIs: asIs,
		columns: make([]Column, len(s.Columns)), row: 1, lacking: make([]int, len(s.Columns))}
}

// Review returns the review that receives the results. It is never nil.
func (w *Checker) Review() *Review { return w.review }

// Column returns what is known about the values of column k.
func (w *Checker) Column(k int) *Column { return &w.columns[k] }

// NextRow starts a row.
func (w *Checker) NextRow() { w.row++ }

// Text takes a field as it is written, which was read as x. An amount in a stray unit is an error.
func (w *Checker) Text(c *schemas.Column, k int, text string, x float64) error {
	switch {
	case Identifies(c):
		w.columns[k].ID(*w.Line, strings.TrimSpace(text))
	case c.Kind != schemas.Numeric, math.IsNaN(x):
	case w.asIs:
		w.columns[k].Amount(*w.Line, text, schemas.CutUnit)
	default:
		return w.review.Amount(c.Name, &w.columns[k], *w.Line, text, schemas.CutUnit)
	}
	return nil
}

// Value takes what a field was read as.
func (w *Checker) Value(c *schemas.Column, k int, x float64) {
	switch {
	case c.Kind != schemas.Numeric:
	case w.lacking[k] == w.row:
		w.columns[k].Absent()
	default:
		w.columns[k].Number(*w.Line, x)
	}
}

// Absent says that the present row does not have a column, which is not the same as an empty field.
func (w *Checker) Absent(k int) { w.lacking[k] = w.row }

// Check adds the warnings about all columns to those that the reader has found itself.
func (w *Checker) Check(found []Doubt) []Doubt {
	checkPixels := w.mostPixelsAreOdd()
	for k := range w.columns {
		if c := &w.schema.Columns[k]; checkPixels || !isPixel(w.schema, c) {
			found = AppendDistinct(found, w.review.Judge(c.Name, &w.columns[k], w.asIs))
		}
	}
	return found
}

// mostPixelsAreOdd reports whether most pixels look wrong, as when all were divided by 255. Single
// ones say nothing: a pixel is dark in some images and bright in others.
func (w *Checker) mostPixelsAreOdd() bool {
	s := w.schema
	trial := Review{Past: w.review.Past, Recent: w.review.Recent}
	pixels, odd := 0, 0
	for k := range w.columns {
		if c := &s.Columns[k]; isPixel(s, c) {
			pixels++
			if len(trial.Judge(c.Name, &w.columns[k], false)) > 0 {
				odd++
			}
		}
	}
	return 2*odd > pixels
}

// isPixel reports whether a column holds a single pixel of an image.
func isPixel(s *schemas.Schema, c *schemas.Column) bool {
	return s.Image != nil && c.Kind == schemas.Numeric && c.Feature() && c.Name != s.Label
}

// Identifies reports whether a column tells things apart, so that it needs all its digits.
func Identifies(c *schemas.Column) bool {
	return c.Kind == schemas.ID || c.Kind == schemas.Key || c.Kind == schemas.Category && (c.Key || c.Owner)
}

// AppendDistinct adds the doubts whose kind their column does not have yet.
func AppendDistinct(all, more []Doubt) []Doubt {
	for _, d := range more {
		if !slices.ContainsFunc(all,
			func(old Doubt) bool { return old.Kind == d.Kind && old.Column == d.Column }) {
			all = append(all, d)
		}
	}
	return all
}
