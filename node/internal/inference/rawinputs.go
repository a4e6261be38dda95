package inference

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
)

// A table with the setting `grow: true` accepts values that its schema does not list yet, such as a
// new category. A parsed row cannot represent such a value, so the prediction cache keeps the
// original value next to the row. The value is added to the table's schema only when feedback for
// the prediction arrives. Feedback requires the bearer token, so a client without the token cannot
// change the schema.

// rawInput is an input value as the client sent it. It is kept if the parsed row cannot represent
// the value, as with an unknown category.
type rawInput struct {
	Row    int    `json:"r"`
	Column string `json:"c"`
	Value  any    `json:"v"` // decoded JSON value
	// Alias is set instead of the column and value, for a further id of the row's customer.
	Alias float64 `json:"a,omitempty"`
	// Guest is set instead of all those, if the row's customer is an unlisted guest word.
	Guest string `json:"g,omitempty"`
}

// maxRawInputBytes is the maximum length of an unknown text value that the prediction cache keeps
// for feedback. A longer value could never be added to a table's vocabulary.
const maxRawInputBytes = 256

// replacedValues returns the input values that were lost when a request was parsed into rows:
// unknown categories, unknown ids and out-of-range numbers. `columns` holds the values as the
// client sent them.
//
// `warnings` is true if parsing produced any warnings. Only an open category column (Column.Open)
// can lose a value without a warning. If there were no warnings, all other columns are therefore
// skipped.
func replacedValues(
	s *schemas.Schema, in inputs, columns []schemas.Values, rows []schemas.Row, warnings bool,
) (sent []rawInput) {
	for k := range s.Columns {
		c := &s.Columns[k]
		if !warnings && !c.Open || c.Of != "" || c.Name == s.Label {
			continue
		}
		i := slices.IndexFunc(in.tensors, func(t Tensor) bool { return t.Name == c.Name })
		if i < 0 {
			continue
		}
		at, _ := s.Place(c.Name)
		for n, row := range rows {
			if !mayBeReplaced(c, row[at]) {
				continue
			}
			if v := valueAt(&columns[i], n, c.Kind == schemas.Sequence); v != nil && v != row[at] {
				sent = append(sent, rawInput{Row: n, Column: c.Name, Value: v})
			}
		}
	}
	return sent
}

// mayBeReplaced reports whether the parsed value x could be a replacement for the value that the
// client sent. Parsing clamps an out-of-range number to the column's minimum or maximum, and turns
// an unknown category or id into NaN. The result is always true for a sequence, because x is only
// its first element.
func mayBeReplaced(c *schemas.Column, x float64) bool {
	switch c.Kind {
	case schemas.Numeric:
		return x == c.Min || x == c.Max
	case schemas.Category, schemas.ID:
		return math.IsNaN(x)
	}
	return c.Kind == schemas.Sequence
}

// valueAt returns the value that the client sent for row n of one input. It returns nil if the
// value is missing or could never be stored in a table, such as invalid UTF-8.
func valueAt(v *schemas.Values, n int, list bool) (value any) {
	switch {
	case v.Mixed != nil:
		value = v.Mixed[n]
	case v.Texts != nil:
		value = v.Texts[n]
	case v.Numbers != nil && !math.IsNaN(v.Numbers[n]) && !math.IsInf(v.Numbers[n], 0):
		value = v.Numbers[n]
	}
	text, is := value.(string)
	if !is {
		return value
	}
	text = strings.TrimSpace(text)
	if text == "" || len(text) > maxRawInputBytes && !list || !utf8.ValidString(text) {
		return nil
	}
	return text
}

// packRawInputs encodes original input values as JSON, and packs the bytes into float64 values. The
// prediction cache stores only float64 values, so this lets it keep the originals next to the
// parsed rows.
func packRawInputs(sent []rawInput) (packed schemas.Row) {
	if sent == nil {
		return nil
	}
	b, err := json.Marshal(sent)
	if err != nil { // cannot happen for values decoded from a request
		return nil
	}
	// Pad the JSON text with spaces, so that its last bytes are not dropped when it is cut into
	// 8-byte words.
	b = append(b, "       "...)
	for ; len(b) >= 8; b = b[8:] {
		packed = append(packed, math.Float64frombits(binary.LittleEndian.Uint64(b)))
	}
	return packed
}

// unpackRawInputs decodes the result of packRawInputs.
func unpackRawInputs(packed schemas.Row) (sent []rawInput, err error) {
	if len(packed) == 0 {
		return nil, nil
	}
	var b []byte
	for _, x := range packed {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(x))
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	return sent, d.Decode(&sent)
}

// inputRestorer restores the values that a client originally sent in a prediction request. It is
// used when feedback stores the prediction's rows in a table with the setting `grow: true`. A value
// can have been lost in two steps: parsing the request with the release's schema, or converting the
// row to the table's schema.
type inputRestorer struct {
	growth *growth.Growth
	p      *prediction
	byRow  map[int][]rawInput
}

func newInputRestorer(g *growth.Growth, p *prediction) (*inputRestorer, error) {
	sent, err := unpackRawInputs(p.rawInputs)
	if err != nil {
		return nil, fmt.Errorf("read the cached inputs: %w", err)
	}
	a := &inputRestorer{growth: g, p: p, byRow: map[int][]rawInput{}}
	for _, v := range sent {
		a.byRow[v.Row] = append(a.byRow[v.Row], v)
	}
	return a, nil
}

// restore copies into `row` the values that the client originally sent for row n of the prediction.
// `row` uses the table's schema, so values for columns that the table lacks are skipped.
func (a *inputRestorer) restore(n int, row schemas.Row) error {
	own := a.growth.Schema()
	if !own.Grow {
		return nil
	}
	for _, v := range slices.Concat(a.onlyInRelease(n, row), a.byRow[n]) {
		if !hasColumn(own, v.Column) {
			continue
		}
		if err := a.growth.Set(row, v.Column, v.Value); err != nil {
			return fmt.Errorf("row %d: input %s: %w", n+1, v.Column, err)
		}
	}
	return nil
}

// onlyInRelease returns the values that may have been lost when row n was converted from the
// release's schema to the table's schema. For example, a category is lost if the release's schema
// lists it but the table's schema does not.
func (a *inputRestorer) onlyInRelease(n int, row schemas.Row) (lost []rawInput) {
	release, own := a.p.model.Schema, a.growth.Schema()
	end := 0
	for k := range release.Columns {
		c, one := &release.Columns[k], schemas.Schema{Columns: release.Columns[k : k+1]}
		values := a.p.rows[n][end:][:one.Values()]
		end += len(values)
		if c.Of != "" || c.Name == release.Label || math.IsNaN(values[0]) || release.Image != nil {
			continue
		}
		switch from, to := own.Place(c.Name); {
		case from == to:
		case c.Kind == schemas.Sequence:
			lost = append(lost, rawInput{Row: n, Column: c.Name, Value: idsIn(values)})
		case !math.IsNaN(row[from]):
		case c.Kind == schemas.Category:
			lost = append(lost, rawInput{Row: n, Column: c.Name,
				Value: c.Categories[int(values[0])]})
		case len(c.Categories) > 0:
			lost = append(lost, rawInput{Row: n, Column: c.Name,
				Value: c.Categories[int(values[0])-1]})
		default:
			lost = append(lost, rawInput{Row: n, Column: c.Name, Value: values[0]})
		}
	}
	return lost
}

// idsIn converts an encoded sequence to a JSON array of ids, without padding.
func idsIn(values []float64) any {
	var ids []any
	for _, id := range values {
		if id != 0 {
			ids = append(ids, id)
		}
	}
	if ids == nil {
		return nil
	}
	return ids
}

// withLabel is like Schema.WithLabel. In addition, if the table has the setting "grow: true", the
// label may be a new class or lie outside the current range.
func (a *inputRestorer) withLabel(row schemas.Row, v any) (schemas.Row, error) {
	own := a.growth.Schema()
	// WithLabel would search the whole list of items, whereas the growth has an index.
	if name, is := v.(string); is && schemas.ListsAllItems(own) {
		labelled := slices.Clone(row)
		if a.growth.Set(labelled, own.Label, name) == nil && own.Check(labelled) == nil {
			return labelled, nil
		}
	}
	labelled, err := own.WithLabel(row, v)
	if err == nil || !own.Grow || v == nil {
		return labelled, err
	}
	labelled = slices.Clone(row)
	if err := a.growth.Set(labelled, own.Label, v); err != nil {
		return nil, fmt.Errorf("label %s: %w", own.Label, err)
	}
	if err := own.Check(labelled); err != nil {
		return nil, fmt.Errorf("the row is not a valid training example: %w", err)
	}
	return labelled, nil
}
