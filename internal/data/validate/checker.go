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

	schema   *schemas.Schema
	review   *Review
	asIs     bool
	columns  []Column
	row      int   // a number for the current row; never 0
	absentIn []int // for each column, the last row that did not have it
}

// NewChecker returns the checker of one file. The review may be nil. asIs says that the user has
// confirmed the file.
func NewChecker(s *schemas.Schema, review *Review, asIs bool) Checker {
	return Checker{Line: new(int), schema: s, review: cmp.Or(review, &Review{}), asIs: asIs,
		columns: make([]Column, len(s.Columns)), row: 1, absentIn: make([]int, len(s.Columns))}
}

// Review returns the review that receives the results. It is never nil.
func (ch *Checker) Review() *Review { return ch.review }

// Column returns what is known about the values of column k.
func (ch *Checker) Column(k int) *Column { return &ch.columns[k] }

// NextRow starts a row.
func (ch *Checker) NextRow() { ch.row++ }

// Text takes a field as it is written, which was read as x. An amount in another unit is an error.
func (ch *Checker) Text(c *schemas.Column, k int, text string, x float64) error {
	switch {
	case Identifies(c):
		ch.columns[k].ID(*ch.Line, strings.TrimSpace(text))
	case c.Kind != schemas.Numeric, math.IsNaN(x):
	case ch.asIs:
		ch.columns[k].Amount(*ch.Line, text)
	default:
		return ch.review.CheckUnit(c.Name, &ch.columns[k], *ch.Line, text)
	}
	return nil
}

// Value takes what a field was read as.
func (ch *Checker) Value(c *schemas.Column, k int, x float64) {
	switch {
	case c.Kind != schemas.Numeric:
	case ch.absentIn[k] == ch.row:
		ch.columns[k].Absent()
	default:
		ch.columns[k].Number(*ch.Line, x)
	}
}

// Absent says that the present row does not have a column, which is not the same as an empty field.
func (ch *Checker) Absent(k int) { ch.absentIn[k] = ch.row }

// Check adds the warnings about all columns to those that the reader has found itself.
func (ch *Checker) Check(found []Warning) []Warning {
	checkPixels := ch.majorityOfPixelsFail()
	for k := range ch.columns {
		if c := &ch.schema.Columns[k]; checkPixels || !isPixel(ch.schema, c) {
			found = AppendDistinct(found, ch.review.CheckColumn(c.Name, &ch.columns[k], ch.asIs))
		}
	}
	return found
}

// majorityOfPixelsFail reports whether most pixels look wrong, as when all were divided by 255.
// Single ones say nothing: a pixel is dark in some images and bright in others.
func (ch *Checker) majorityOfPixelsFail() bool {
	s := ch.schema
	trial := Review{Past: ch.review.Past, Recent: ch.review.Recent}
	pixels, outliers := 0, 0
	for k := range ch.columns {
		if c := &s.Columns[k]; isPixel(s, c) {
			pixels++
			if len(trial.CheckColumn(c.Name, &ch.columns[k], false)) > 0 {
				outliers++
			}
		}
	}
	return 2*outliers > pixels
}

// isPixel reports whether a column holds a single pixel of an image.
func isPixel(s *schemas.Schema, c *schemas.Column) bool {
	return s.Image != nil && c.Kind == schemas.Numeric && c.Feature() && c.Name != s.Label
}

// Identifies reports whether a column tells things apart, so that it needs all its digits.
func Identifies(c *schemas.Column) bool {
	return c.Kind == schemas.ID || c.Kind == schemas.Key ||
		c.Kind == schemas.Category && (c.Key || c.Owner)
}

// AppendDistinct adds the warnings whose kind their column does not have yet.
func AppendDistinct(all, more []Warning) []Warning {
	for _, w := range more {
		if !slices.ContainsFunc(all,
			func(old Warning) bool { return old.Kind == w.Kind && old.Column == w.Column }) {
			all = append(all, w)
		}
	}
	return all
}
