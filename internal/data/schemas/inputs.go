package schemas

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
)

// Values are the values that a caller of predictions gives for one column, one for each row. Only
// one of the four fields is set.
type Values struct {
	// JSON values: numbers, strings, booleans, lists of ids; nil for a missing value. A json.Number
	// keeps the digits of a large integer.
	Mixed    []any
	Numbers  []float64 // NaN for a missing value
	Texts    []string  // empty for a missing value
	Booleans []bool
}

// Len is the number of rows.
func (v *Values) Len() int {
	return max(len(v.Mixed), len(v.Numbers), len(v.Texts), len(v.Booleans))
}

// text returns a value as files write it, to derive the parts of a time.
func (v *Values) text(k int) string {
	switch {
	case v.Texts != nil:
		return v.Texts[k]
	case v.Numbers != nil:
		return strconv.FormatFloat(v.Numbers[k], 'f', -1, 64)
	case v.Mixed != nil && v.Mixed[k] != nil:
		if x, ok := v.Mixed[k].(float64); ok {
			return strconv.FormatFloat(x, 'f', -1, 64)
		}
		return fmt.Sprint(v.Mixed[k])
	}
	return ""
}

// RowBuffer is reusable memory for rows. The zero value is ready.
type RowBuffer struct {
	values []float64
	rows   []Row
}

// make returns n rows of width values, all 0.
func (b *RowBuffer) make(n, width int) []Row {
	if cap(b.values) < n*width {
		b.values = make([]float64, n*width)
	}
	if cap(b.rows) < n {
		b.rows = make([]Row, n)
	}
	values, rows := b.values[:n*width], b.rows[:n]
	clear(values)
	for k := range rows {
		rows[k] = values[k*width : (k+1)*width : (k+1)*width]
	}
	return rows
}

// Unseen is called for a value that a column does not know, such as a new category or a number out
// of range. It receives the reason, and what was used instead.
type Unseen func(column string, row int, why, taken string)

// RowsFromInputs makes n rows from columns of n values, as a caller of predictions gives them:
// numbers, strings, booleans, or nil for a missing value. The label and the names in Ignore are
// not read. If another column is absent, its values are missing, which a required one allows only
// if models do not read it. Errors name the input and, if possible, the row. The rows share one
// array.
func (s *Schema) RowsFromInputs(n int, inputs iter.Seq2[string, []any]) ([]Row, error) {
	return s.ReadInputs(n, func(yield func(string, *Values) bool) {
		inputs(func(name string, column []any) bool { return yield(name, &Values{Mixed: column}) })
	}, nil, &RowBuffer{})
}

// ReadInputs is RowsFromInputs for values of any form. If unseen is nil, a value that its column
// does not know is an error. Otherwise it is replaced, as in the model's ONNX file: a category or
// an id counts as missing, even in a required column; a number becomes the nearest end of its
// range; a sequence loses the id. The input ImageInput takes strings with PNG or JPEG files, or
// with their base64. With Grow, case and blanks of a category do not matter. The rows are valid
// until the buffer is used again.
func (s *Schema) ReadInputs(
	n int, inputs iter.Seq2[string, *Values], unseen Unseen, into *RowBuffer,
) ([]Row, error) {
	places := s.places()
	rows, given := into.make(n, places[len(s.Columns)]), make([]bool, len(s.Columns))
	image, byName := s.ImageInput(), s.indexIfWide()
	for name, column := range inputs {
		if name != "" && name == image {
			if err := s.readImages(column, rows, given); err != nil {
				return nil, err
			}
			continue
		}
		i, found := byName[name]
		if !found {
			i = s.column(name)
		}
		if i < 0 && slices.Contains(s.Ignore, name) {
			continue
		}
		if i < 0 {
			return nil, fmt.Errorf("input %s: the schema has no such column", name)
		}
		if given[i] {
			return nil, fmt.Errorf("input %s: given twice", name)
		}
		given[i] = true
		if name == s.Label {
			continue
		}
		column, err := s.numbered(&s.Columns[i], column, unseen)
		if err != nil {
			return nil, err
		}
		if s.Grow && Folds(s, &s.Columns[i]) {
			column = s.Columns[i].asListed(column)
		}
		for k := s.Columns[i].plain(column, rows, places[i]); k < min(n, column.Len()); k++ {
			if err := s.Columns[i].fromValues(column, k, rows[k][places[i]:places[i+1]],
				unseen); errors.Is(err, ErrDates) {
				return nil, fmt.Errorf("row %d: input %s: %w; write the year first, as in 2026-03-14",
					k+1, name, err)
			} else if err != nil {
				return nil, fmt.Errorf("row %d: input %s: %w", k+1, name, err)
			}
		}
		zones := Zones{Hours: s.Columns[i].Zone}
		for k := 0; s.Columns[i].Kind == Time && k < min(n, column.Len()); k++ {
			if err := s.setParts(rows[k], places, column.text(k), zones); err != nil {
				return nil, fmt.Errorf("row %d: %w", k+1, err)
			}
		}
	}
	for i := range s.Columns {
		c := &s.Columns[i]
		if given[i] || c.Name == s.Label || c.Part != "" && given[s.column(c.Of)] {
			continue
		}
		for _, row := range rows {
			if !c.Feature() { // a model does not need it, even if files must have it
				setMissing(row[places[i]:places[i+1]])
				continue
			}
			if err := c.fromInput(nil, row[places[i]:places[i+1]]); err != nil {
				return nil, fmt.Errorf("input %s: %w", c.Name, err)
			}
		}
	}
	return rows, nil
}

// indexIfWide returns columnsByName, or nil if the columns are so few that a search is faster.
func (s *Schema) indexIfWide() map[string]int {
	const few = 64
	if len(s.Columns) <= few {
		return nil
	}
	return s.columnsByName()
}

func setMissing(values []float64) {
	for i := range values {
		values[i] = math.NaN()
	}
}

// plain reads the values up to the first one that is missing, unknown or of another type than the
// column's, and returns their number. It is the fast path for many rows; fromValues reads anything.
func (c *Column) plain(v *Values, rows []Row, place int) int {
	switch {
	case c.Kind == Numeric && v.Numbers != nil:
		for k, x := range v.Numbers[:min(len(rows), len(v.Numbers))] {
			if !(x >= c.Min && x <= c.Max) {
				return k
			}
			rows[k][place] = x
		}
	case c.Kind == Category && v.Texts != nil:
		for k, text := range v.Texts[:min(len(rows), len(v.Texts))] {
			i := slices.Index(c.Categories, text)
			if i < 0 {
				return k
			}
			rows[k][place] = float64(i)
		}
	case c.Kind == Boolean && v.Booleans != nil:
		for k, x := range v.Booleans[:min(len(rows), len(v.Booleans))] {
			if x {
				rows[k][place] = 1
			}
		}
	default:
		return 0
	}
	return min(len(rows), v.Len())
}

// fromValues reads the value of row k into the column's values in that row.
func (c *Column) fromValues(v *Values, k int, into []float64, unseen Unseen) (err error) {
	switch {
	case v.Mixed != nil:
		err = c.fromInput(v.Mixed[k], into)
	case v.Texts != nil:
		err = c.read(v.Texts[k], into)
	case v.Booleans != nil:
		err = c.fromInput(v.Booleans[k], into)
	case math.IsNaN(v.Numbers[k]):
		err = c.read("", into)
	default:
		err = c.fromFloat(v.Numbers[k], into)
	}
	if err == nil || unseen == nil {
		return err
	}
	e, ok := err.(*unseenError) // the column's own error, never wrapped
	if !ok || e.instead == nil {
		return err
	}
	clear(into)
	copy(into[len(into)-len(e.instead):], e.instead)
	unseen(c.Name, k, e.why, c.taken(e.instead))
	return nil
}

// unseenError says that a value has the right type, but is unknown to the column.
type unseenError struct {
	why string
	// replacement at the end of the column's values; nil if there is none
	instead []float64
	newID   bool // an id that a grown schema would have
}

// ErrNewID is wrapped by errors about an id that the schema does not have yet.
var ErrNewID = errors.New("the schema does not have the id")

func (e *unseenError) Error() string        { return e.why }
func (e *unseenError) Is(target error) bool { return e.newID && target == ErrNewID }

// outside returns the error for a number that is not in the column's range.
func (c *Column) outside(x float64) error {
	e := &unseenError{why: fmt.Sprintf("%v is outside [%v, %v]", x, c.Min, c.Max),
		newID: c.Kind == ID && x > c.Max && IsID(x, 0)}
	switch {
	case c.Kind == Numeric:
		e.instead = []float64{min(max(x, c.Min), c.Max)}
	case c.Min > 0 && x == math.Trunc(x): // if ids begin with 0, a missing one cannot be written as 0
		e.instead = []float64{math.NaN()}
	}
	return e
}

// notInSequence returns the error for an invalid id in a sequence.
func (c *Column) notInSequence(ids []float64, at int) error {
	e := &unseenError{why: fmt.Sprintf("id %d: %v is not a whole number from 1 to %v",
		at+1, ids[at], c.Max)}
	if slices.ContainsFunc(ids, func(x float64) bool { return !(x >= 1 && x == math.Trunc(x)) }) {
		return e
	}
	newest := slices.Clone(ids[max(0, len(ids)-c.Length):])
	e.instead = slices.DeleteFunc(newest, func(x float64) bool { return x > c.Max })
	return e
}

// taken describes the replacement of a value.
func (c *Column) taken(instead []float64) string {
	switch {
	case c.Kind == Numeric:
		return "taken as " + strconv.FormatFloat(instead[0], 'g', -1, 64)
	case c.Kind == Sequence:
		return "left out"
	}
	return "taken as missing"
}
