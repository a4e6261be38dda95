package schemas

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
)

// Row is one example: the values of all columns, in the schema's order.
//
// Most columns have one value: a number, an id, the index of a category, 0 or 1 for a boolean, or
// seconds for a time. NaN means that the value is missing. In a stored row, the label is missing
// only if the schema has a label delay or pending values.
//
// Other columns have several values:
//
//   - A tokenised text has Column.Length ids, padded with zeros at the end.
//   - A sequence has Column.Length ids, padded with zeros at the start.
//   - A key column has two values, which hold a hash of the key.
//   - An image has six pixels packed into each value.
//   - A text that is stored verbatim has six bytes packed into each value.
type Row []float64

// ParseNumber parses text with [strconv.ParseFloat] and stores the result in x.
func ParseNumber(text string, x *float64) (err error) {
	*x, err = strconv.ParseFloat(text, 64)
	return err
}

// Label returns the row's label: 0 or 1, the index of a category, an id or a number. It returns 0
// for a text.
func (r Row) Label(s *Schema) float32 {
	x := r[s.labelPlace()]
	if x < 0 && s.Problem() == Texts { // a text begins with its negated length
		return 0
	}
	return float32(x)
}

// LabelPlace returns the offset of the label in a row.
func (s *Schema) LabelPlace() int { return s.labelPlace() }

// labelPlace returns the offset of the label in a row.
func (s *Schema) labelPlace() int {
	at := 0
	for i := range s.Columns {
		if s.Columns[i].Name == s.Label {
			break
		}
		at += s.Columns[i].values()
	}
	return at
}

// Check returns an error if a row does not match the schema. The error message may contain a value
// from the row.
func (s *Schema) Check(r Row) error { return s.check(r, never) }

// CheckInputs is like Schema.Check, but the label may be missing.
func CheckInputs(s *Schema, r Row) error {
	return s.check(r, func(*Schema) bool { return true })
}

func never(*Schema) bool { return false }

// check calls mayLackLabel only for a row without a label.
func (s *Schema) check(r Row, mayLackLabel func(*Schema) bool) error {
	if want := s.Values(); len(r) != want {
		return fmt.Errorf("the row has %d values; expected %d", len(r), want)
	}
	at := 0
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Kind == Numeric && r[at] >= c.Min && r[at] <= c.Max { // the most common case
			at++
			continue
		}
		n := c.values()
		label := c.Name == s.Label
		if label && (math.IsNaN(r[at]) || c.Kind == Text && r[at] == 0) && mayLackLabel(s) {
			at += n
			continue
		}
		if err := c.check(r[at:at+n], label); err != nil {
			return fmt.Errorf("column %s: %w", c.Name, err)
		}
		at += n
	}
	return nil
}

func (c *Column) check(values []float64, label bool) error {
	switch c.Kind {
	case Text:
		if label {
			return c.checkLabelText(values)
		}
		return c.checkText(values)
	case Sequence:
		return c.checkIDs(values, int(c.Max), false)
	case Key:
		return checkKeyValues(values)
	case Image:
		return c.checkPixels(values)
	}
	return c.checkValue(values[0], label)
}

// checkIDs returns an error if an id is invalid or if the padding zeros are in the wrong place.
// `front` is true for a text, whose padding comes after the ids. It is false for a sequence, whose
// padding comes before the ids.
func (c *Column) checkIDs(values []float64, top int, front bool) error {
	used := 0
	for _, x := range values {
		if !IsID(x, 0) || int(x) > top || math.Signbit(x) {
			return fmt.Errorf("%v is not an id from 1 to %d", x, top)
		}
		if x != 0 {
			used++
		}
	}
	ids := values[:used]
	if !front {
		ids = values[len(values)-used:]
	}
	if slices.Contains(ids, 0) {
		return fmt.Errorf("the list of ids has padding (0) in the wrong place")
	}
	if used == 0 && c.Required {
		return fmt.Errorf("the value is missing")
	}
	return nil
}

func (c *Column) checkValue(x float64, label bool) error {
	if math.IsNaN(x) {
		if c.Required || label {
			return fmt.Errorf("the value is missing")
		}
		return nil
	}
	switch c.Kind {
	case Numeric, ID:
		_, err := c.number(x)
		return err
	case Time:
		if math.IsInf(x, 0) {
			return fmt.Errorf("%v is not a valid time", x)
		}
	case Category:
		if x != math.Trunc(x) || x < 0 || x >= float64(len(c.Categories)) {
			return fmt.Errorf("%v is not the index of a category", x)
		}
	case Boolean:
		if x != 0 && x != 1 {
			return fmt.Errorf("%v is neither 0 nor 1", x)
		}
	}
	return nil
}

// missingBits is the only valid bit pattern of a missing value.
var missingBits = math.Float64bits(math.NaN())

// EncodeRow encodes a row with eight bytes per value. It returns an error if the row does not match
// the schema.
func (s *Schema) EncodeRow(r Row) ([]byte, error) {
	if err := s.Check(r); err != nil {
		return nil, fmt.Errorf("encode row: %w", err)
	}
	b := make([]byte, 0, 8*len(r))
	for _, x := range r {
		bits := math.Float64bits(x)
		if math.IsNaN(x) {
			bits = missingBits
		}
		b = binary.LittleEndian.AppendUint64(b, bits)
	}
	return b, nil
}

// DecodeRow decodes the output of EncodeRow. It rejects any other input.
func (s *Schema) DecodeRow(b []byte) (Row, error) {
	n := s.Values()
	if len(b) != 8*n {
		return nil, fmt.Errorf("decode row: got %d bytes; expected %d", len(b), 8*n)
	}
	r := make(Row, n)
	for i := range r {
		bits := binary.LittleEndian.Uint64(b[8*i:])
		r[i] = math.Float64frombits(bits)
		if math.IsNaN(r[i]) && bits != missingBits {
			return nil, fmt.Errorf("decode row: column %s: invalid encoding of a missing value",
				s.columnAt(i))
		}
	}
	if err := s.Check(r); err != nil {
		return nil, fmt.Errorf("decode row: %w", err)
	}
	return r, nil
}

// columnAt returns the name of the column at the given offset in a row.
func (s *Schema) columnAt(place int) string {
	i, found := slices.BinarySearch(s.places(), place)
	if !found {
		i--
	}
	return s.Columns[i].Name
}

// WithLabel returns a copy of the row with its label set to v, which is a number, string or
// boolean. It is used when the label becomes known after the prediction.
func (s *Schema) WithLabel(r Row, v any) (Row, error) {
	if v == nil {
		return nil, fmt.Errorf("label %s: the value is missing", s.Label)
	}
	r = slices.Clone(r)
	from, to := s.Place(s.Label)
	v, err := InRow(s, s.label(), r, v)
	if err == nil {
		err = s.Columns[s.label()].fromInput(v, r[from:to])
	}
	if err != nil {
		return nil, fmt.Errorf("label %s: %w", s.Label, err)
	}
	if err := s.Check(r); err != nil {
		return nil, fmt.Errorf("the row is not a valid training example: %w", err)
	}
	return r, nil
}

// fromInput converts v, a decoded JSON value from a request or file, to the column's representation
// in a Row. It writes the result to the slice `into`.
func (c *Column) fromInput(v any, into []float64) error {
	switch x := v.(type) {
	case nil:
		return c.read("", into)
	case string:
		return c.read(x, into)
	case []any:
		return c.ids(x, into)
	case bool:
		if c.Kind != Boolean {
			return fmt.Errorf("a boolean is not valid for a column of kind %s", c.Kind)
		}
		if c.OneOf != nil {
			return c.read(strconv.FormatBool(x), into)
		}
		into[0] = oneIf(x)
		return nil
	case json.Number:
		return c.fromDigits(x, into)
	case float64:
		return c.fromFloat(x, into)
	}
	return fmt.Errorf("expected a number, string or boolean")
}

// fromFloat converts the number x to the column's representation in a Row. It writes the result to
// the slice `into`.
func (c *Column) fromFloat(x float64, into []float64) (err error) {
	if c.Kind != Key {
		into[0], err = c.fromNumber(x)
		return err
	}
	name, err := nameOf(x)
	if err != nil {
		return err
	}
	return c.readKey(name, into)
}

func (c *Column) fromNumber(x float64) (float64, error) {
	if c.named() || c.Kind == Category || c.isCondition() {
		name, err := nameOf(x)
		if err != nil {
			return 0, err
		}
		return c.parse(name)
	}
	switch c.Kind {
	case Numeric, ID:
		return c.number(x)
	case Time:
		if isSerialDate(x) {
			return c.parseTime(strconv.FormatFloat(x, 'f', -1, 64))
		}
	case Text, Sequence, Image:
		return 0, fmt.Errorf("a number is not valid for a column of kind %s", c.Kind)
	}
	return x, c.checkValue(x, true)
}
