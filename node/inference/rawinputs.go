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

// A table with grow: true accepts values that are not yet in any schema. Such values cannot be
// encoded in a row, so a cached prediction keeps them in their original form. The table's schema
// grows only when feedback arrives, and sending feedback requires the bearer token.

// rawInput is the original value of an input that was replaced when its row was encoded.
type rawInput struct {
	Row    int    `json:"r"`
	Column string `json:"c"`
	Value  any    `json:"v"` // decoded JSON value
}

// maxRawInputBytes is the maximum length of a text that is kept. No vocabulary contains longer
// entries.
const maxRawInputBytes = 256

// replacedValues returns the input values that were lost when rows were encoded with a schema:
// unknown categories and ids, and out-of-range numbers. The columns argument holds the original
// values.
//
// The warnings argument reports whether encoding produced any warnings. If it did not, only columns
// with Column.Open set are searched, because they alone replace values without a warning.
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
				sent = append(sent, rawInput{n, c.Name, v})
			}
		}
	}
	return sent
}

// mayBeReplaced reports whether x, the first encoded value of a column in a row, may be a
// replacement for the original input.
func mayBeReplaced(c *schemas.Column, x float64) bool {
	switch c.Kind {
	case schemas.Numeric:
		return x == c.Min || x == c.Max
	case schemas.Category, schemas.ID:
		return math.IsNaN(x)
	}
	return c.Kind == schemas.Sequence
}

// valueAt returns the input's value in row n. It returns nil if the value is missing or if no table
// could store it.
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

// packRawInputs encodes raw inputs as float64 values, so that the prediction cache can store them
// next to the rows.
func packRawInputs(sent []rawInput) (packed schemas.Row) {
	if sent == nil {
		return nil
	}
	b, err := json.Marshal(sent)
	if err != nil { // cannot happen for values decoded from a request
		return nil
	}
	b = append(b, "       "...) // pad the last float64 to 8 bytes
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

// inputRestorer restores a prediction's original input values for a table with grow: true. Values
// can be lost at two points: when the rows are encoded for the release, and when they are converted
// to the table's schema.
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

// restore writes the original values of row n into row. It skips columns that the table does not
// have.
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

// onlyInRelease returns the values of row n that are in the release's schema but not yet in the
// table's.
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
			lost = append(lost, rawInput{n, c.Name, idsIn(values)})
		case !math.IsNaN(row[from]):
		case c.Kind == schemas.Category:
			lost = append(lost, rawInput{n, c.Name, c.Categories[int(values[0])]})
		case len(c.Categories) > 0:
			lost = append(lost, rawInput{n, c.Name, c.Categories[int(values[0])-1]})
		default:
			lost = append(lost, rawInput{n, c.Name, values[0]})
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

// withLabel is like Schema.WithLabel, but lets a table with grow: true add a new class or widen the
// label's range.
func (a *inputRestorer) withLabel(row schemas.Row, v any) (schemas.Row, error) {
	own := a.growth.Schema()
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
