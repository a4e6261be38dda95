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
	Line *int // line of the current row; updated by the reader
	// NoIDs turns off the check for rounded ids. Programs that post events make up session ids, which
	// may well end in zeros.
	NoIDs bool

	schema   *schemas.Schema
	review   *Review
	asIs     bool
	events   bool // the rows are events, whose numbers no model reads
	lines    bool // see schemas.HasLines
	columns  []Column
	row      int   // sequence number of the current row; never 0
	absentIn []int // for each column, the number of the last row that lacked it
}

// NewChecker returns a Checker for one file. `review` may be nil. `asIs` is true if the user has
// confirmed that the file is correct.
func NewChecker(s *schemas.Schema, review *Review, asIs bool) Checker {
	return Checker{Line: new(int), schema: s, review: cmp.Or(review, &Review{}), asIs: asIs,
		columns: newColumns(s), row: 1, absentIn: make([]int, len(s.Columns)),
		events: s.Problem() == schemas.Events, lines: schemas.HasLines(s)}
}

// Review returns the Review in which the Checker stores its results. It is never nil.
func (ch *Checker) Review() *Review { return ch.review }

// Column returns the statistics collected for column k.
func (ch *Checker) Column(k int) *Column { return &ch.columns[k] }

// NextRow starts a row.
func (ch *Checker) NextRow() { ch.row++ }

// Text records the raw text of a field that was parsed as x. It returns an error if the field is an
// amount in a different unit than the rest of the column.
func (ch *Checker) Text(c *schemas.Column, k int, text string, x float64) error {
	if schemas.SpellingMatters(ch.schema, c) && x > 0 {
		ch.columns[k].spelling.observe(*ch.Line, c, strings.TrimSpace(text), ch.review.Past[c.Name])
	}
	if ch.review.Import && c.Owner {
		ch.columns[k].guests.observe(*ch.Line, c, strings.TrimSpace(text), x, ch.review.Past[c.Name])
	}
	switch {
	case Identifies(c) && !ch.NoIDs:
		ch.columns[k].ID(*ch.Line, strings.TrimSpace(text))
	case c.Kind != schemas.Numeric, c.Quantity, ch.events, math.IsNaN(x):
	case c.Duration != "", c.Since != "": // durations are converted to the column's unit
	case c.Percent && schemas.IsPercentage(text): // 50% is the plain number 0.5
		ch.columns[k].Percentage(x)
	case ch.asIs:
		ch.columns[k].Amount(*ch.Line, text)
	default:
		return ch.review.CheckUnit(c.Name, &ch.columns[k], *ch.Line, text)
	}
	return nil
}

// Value records the parsed value of a field.
func (ch *Checker) Value(c *schemas.Column, k int, x float64) {
	switch {
	case ch.events, c.Kind != schemas.Numeric && !ch.columns[k].categorical:
	case c.Quantity: // a day of returns or bulk orders is not a change of unit
	case ch.lines && c.Name == ch.schema.Label: // it is such a quantity
	case ch.absentIn[k] == ch.row:
		ch.columns[k].Absent()
	case ch.columns[k].categorical:
		ch.columns[k].category(*ch.Line, x)
	default:
		ch.columns[k].dates = c.Since != ""
		ch.columns[k].Number(*ch.Line, x)
	}
}

// Absent records that column k is absent from the current row, as opposed to being empty.
func (ch *Checker) Absent(k int) { ch.absentIn[k] = ch.row }

// Check validates all columns after the last row has been read. It appends any warnings to `found`,
// which holds the file reader's own warnings, and returns the result.
func (ch *Checker) Check(found []Warning) []Warning {
	checkPixels := ch.majorityOfPixelsFail()
	for k := range ch.columns {
		if c := &ch.schema.Columns[k]; checkPixels || !isPixel(ch.schema, c) {
			found = AppendDistinct(found, ch.review.CheckColumn(c.Name, &ch.columns[k], ch.asIs))
		}
	}
	return found
}

// majorityOfPixelsFail reports whether most pixel columns fail validation, for example because all
// values were divided by 255. Failures of individual pixels are not worth a warning, because the
// same pixel is naturally dark in some images and bright in others.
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

// IsCategorical reports whether a column is an input that holds one category, boolean or id. The
// columns of an event log are no inputs.
func IsCategorical(s *schemas.Schema, c *schemas.Column) bool {
	return (c.Kind == schemas.Category || c.Kind == schemas.Boolean || c.Kind == schemas.ID) &&
		c.Feature() && c.Of == "" && c.Name != s.Label && s.Problem() != schemas.Events
}

// Identifies reports whether a column holds identifiers, which must not lose any digits.
func Identifies(c *schemas.Column) bool {
	return c.Kind == schemas.ID || c.Kind == schemas.Key ||
		c.Kind == schemas.Category && (c.Key || c.Owner)
}

// AppendDistinct appends the warnings in `more` to `all`. It skips a warning if `all` already has
// one with the same kind and column.
func AppendDistinct(all, more []Warning) []Warning {
	for _, w := range more {
		if !slices.ContainsFunc(all,
			func(old Warning) bool { return old.Kind == w.Kind && old.Column == w.Column }) {
			all = append(all, w)
		}
	}
	return all
}
