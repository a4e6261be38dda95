package schemas

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Values holds one column of a prediction request, with one value per row. Only one of the four
// fields is set.
type Values struct {
	// Mixed holds decoded JSON values: numbers, strings, booleans and lists of ids, or nil for a
	// missing value. Use json.Number to preserve all digits of a large integer.
	Mixed    []any
	Numbers  []float64 // NaN for a missing value
	Texts    []string  // empty for a missing value
	Booleans []bool
}

// Len returns the number of rows.
func (v *Values) Len() int {
	return max(len(v.Mixed), len(v.Numbers), len(v.Texts), len(v.Booleans))
}

// text returns the value of row k as a string, formatted as in a file.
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

// RowBuffer is reusable memory for rows. The zero value is ready to use.
type RowBuffer struct {
	values []float64
	rows   []Row
}

// make returns n zeroed rows of the given width.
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

// Unseen is a callback for a value that a column does not accept, such as a new category or an
// out-of-range number. `why` describes the problem, and `taken` describes the replacement value.
type Unseen func(column string, row int, why, taken string)

// RowsFromInputs builds n rows from the inputs of a prediction request. Each input is a column of n
// values: numbers, strings, booleans, or nil for a missing value. Inputs for the label and for
// ignored columns (Schema.Ignore) are skipped. The rows share one backing array.
//
// A column without an input has only missing values. This is an error if the column is a required
// feature. Errors name the input and, if possible, the row.
func (s *Schema) RowsFromInputs(n int, inputs iter.Seq2[string, []any]) ([]Row, error) {
	return s.ReadInputs(n, func(yield func(string, *Values) bool) {
		inputs(func(name string, column []any) bool { return yield(name, &Values{Mixed: column}) })
	}, nil, &RowBuffer{})
}

// ReadInputs is like RowsFromInputs but accepts typed columns and writes to a reusable buffer. The
// rows are valid until the buffer is used again.
//
// If the callback `unseen` is nil, a value that its column does not accept is an error. Otherwise
// the value is reported to the callback and replaced, as in the model's ONNX export:
//
//   - An unknown category or id becomes missing, even in a required column.
//   - A number is clamped to the column's range, unless it seems to be a misread percentage.
//   - An unknown id is removed from a sequence.
//
// The image input (see ImageInput) accepts strings that hold PNG or JPEG files, raw or in base64.
// If Schema.Grow is set, categories are matched regardless of case and whitespace.
func (s *Schema) ReadInputs(
	n int, inputs iter.Seq2[string, *Values], unseen Unseen, into *RowBuffer,
) ([]Row, error) {
	places := s.places()
	rows, given := into.make(n, places[len(s.Columns)]), make([]bool, len(s.Columns))
	image, byName := s.ImageInput(), s.indexIfWide()
	var ends []endInput
	for name, column := range s.withJoinedTimes(inputs) {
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
		if s.Columns[i].Since != "" {
			ends = append(ends, endInput{i, *column})
			continue
		}
		column, err := s.numbered(&s.Columns[i], column, unseen)
		if err != nil {
			return nil, err
		}
		if s.Grow && Folds(s, &s.Columns[i]) {
			column = s.Columns[i].asListed(s, column)
		}
		if FoldsIDs(s, &s.Columns[i]) {
			column = column.withFoldedIDs()
		}
		if err := s.Columns[i].readValues(column, rows, places[i], unseen); err != nil {
			return nil, err
		}
		zones := Zones{Hours: s.Columns[i].Zone}
		for k := 0; s.Columns[i].Kind == Time && k < min(n, column.Len()); k++ {
			text := DateText(&s.Columns[i], strings.TrimSpace(column.text(k)))
			if err := s.Columns[i].checkAbbreviation(text); err != nil && !math.IsNaN(rows[k][places[i]]) {
				return nil, inputError(k, name, err)
			}
			if err := s.setParts(rows[k], places, text, zones); err != nil {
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
			if !c.Feature() { // models do not read the column, so it may be absent even if required
				setMissing(row[places[i]:places[i+1]])
				continue
			}
			if err := c.fromInput(nil, row[places[i]:places[i+1]]); err != nil {
				return nil, fmt.Errorf("input %s: %w", c.Name, err)
			}
		}
	}
	for _, end := range ends {
		c := &s.Columns[end.column]
		values, err := s.elapsedValues(c, &end.values, rows, unseen)
		if err == nil {
			err = c.readValues(values, rows, places[end.column], unseen)
		}
		if err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// endInput is the input for a column with Since. It is read last, because it needs the rows' times.
type endInput struct {
	column int
	values Values
}

// readValues parses one input of a request, and writes it to each row at the offset `place`.
func (c *Column) readValues(v *Values, rows []Row, place int, unseen Unseen) error {
	end := place + c.values()
	for k := c.plain(v, rows, place); k < min(len(rows), v.Len()); k++ {
		if err := c.fromValues(v, k, rows[k][place:end], unseen); err != nil {
			return inputError(k, c.Name, err)
		}
	}
	return nil
}

// inputError adds the position to an error in row k of a request.
func inputError(k int, name string, err error) error {
	if errors.Is(err, ErrDates) {
		err = fmt.Errorf("%w; write the year first, as in 2026-03-14", err)
	}
	return fmt.Errorf("row %d: input %s: %w", k+1, name, err)
}

// indexIfWide returns a map from column name to column index. It returns nil if the schema has so
// few columns that a linear search is faster.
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

// plain is the fast path for copying one column's values into the rows. It stops at the first value
// that is missing, invalid or of the wrong type, and returns the number of values copied. The
// caller parses the remaining values with fromValues.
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
	case c.Kind == Boolean && v.Booleans != nil && c.OneOf == nil:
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

// fromValues parses the value of row k and writes it to `into`. If the column does not accept the
// value, fromValues replaces it and calls the callback `unseen`. It returns an error instead if
// there is no replacement or no callback.
func (c *Column) fromValues(v *Values, k int, into []float64, unseen Unseen) (err error) {
	switch {
	case c.Owner && NamesNobody(c, strings.TrimSpace(v.text(k))):
		setMissing(into)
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
	e, ok := err.(*unseenError) // errors.As is not needed: this error is never wrapped
	if !ok || e.instead == nil {
		return err
	}
	if c.Kind == Numeric {
		if err := c.checkScale(v.text(k), e.number); err != nil {
			return err
		}
	}
	clear(into)
	copy(into[len(into)-len(e.instead):], e.instead)
	unseen(c.Name, k, e.why, c.taken(e.instead))
	return nil
}

// unseenError is the error for a value that has the right type but is not among the column's
// categories or within its range.
type unseenError struct {
	why string
	// The `instead` field holds the replacement for the rejected value, or nil if there is none. A
	// replacement sequence may be shorter than the column requires, and is later padded with
	// leading zeros.
	instead []float64
	// newID is true if the value is a valid id that the column does not have yet, because it is
	// unlisted or above Max.
	newID  bool
	number float64 // the value, if it is a number outside the range
}

// ErrNewID is wrapped by errors about an id that is not in the schema yet.
var ErrNewID = errors.New("the id is not in the schema")

func (e *unseenError) Error() string        { return e.why }
func (e *unseenError) Is(target error) bool { return e.newID && target == ErrNewID }

// outside returns the error for a number that is not in the column's range.
func (c *Column) outside(x float64) error {
	e := &unseenError{why: fmt.Sprintf("%v is outside [%v, %v]", x, c.Min, c.Max), number: x,
		newID: c.Kind == ID && x > c.Max && IsID(x, 0)}
	switch {
	case c.Kind == Numeric:
		e.instead = []float64{min(max(x, c.Min), c.Max)}
	// Treat an unknown id as missing. Models receive a missing id as 0, so this is allowed only if
	// 0 is not a valid id (Min > 0).
	case c.Min > 0 && x == math.Trunc(x):
		e.instead = []float64{math.NaN()}
	}
	return e
}

// notInSequence returns the error for an invalid id in a sequence.
func (c *Column) notInSequence(ids []float64, at int) error {
	e := &unseenError{why: fmt.Sprintf("id %d: %v is not an integer from 1 to %v",
		at+1, ids[at], c.Max)}
	if slices.ContainsFunc(ids, func(x float64) bool { return !(x >= 1 && x == math.Trunc(x)) }) {
		return e
	}
	newest := slices.Clone(ids[max(0, len(ids)-c.Length):])
	e.instead = slices.DeleteFunc(newest, func(x float64) bool { return x > c.Max })
	return e
}

// taken returns a description of the replacement for a value that the column did not accept. The
// description is used in a warning.
func (c *Column) taken(instead []float64) string {
	switch {
	case c.Kind == Numeric:
		return "treated as " + strconv.FormatFloat(instead[0], 'g', -1, 64)
	case c.Kind == Sequence:
		return "skipped"
	}
	return "treated as missing"
}
