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

// A table with Grow takes values that no schema knows yet, and that no row can hold. A prediction
// keeps them as they were sent. Only its feedback, which needs the token, grows the table.

// rawInput is an input that a row does not have as it was sent.
type rawInput struct {
	Row    int    `json:"r"`
	Column string `json:"c"`
	Value  any    `json:"v"` // as JSON has it
}

// maxRawInputBytes is the number of bytes up to which a text is kept. No table lists a longer word.
const maxRawInputBytes = 256

// replacedValues returns the inputs that rows of a schema have lost: unknown words and ids, and
// numbers beyond a range. columns are the values of the inputs. warnings says that reading them has
// warned, as it does of all but an open category.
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

// mayBeReplaced reports whether a column's first value in a row may stand for another one.
func mayBeReplaced(c *schemas.Column, x float64) bool {
	switch c.Kind {
	case schemas.Numeric:
		return x == c.Min || x == c.Max
	case schemas.Category, schemas.ID:
		return math.IsNaN(x)
	}
	return c.Kind == schemas.Sequence
}

// valueAt returns value n of an input; nil if it is missing, or no table could take it.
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

// packRawInputs returns values as numbers, in which remembered predictions keep them beside their
// rows.
func packRawInputs(sent []rawInput) (packed schemas.Row) {
	if sent == nil {
		return nil
	}
	b, err := json.Marshal(sent)
	if err != nil { // no request has such a value
		return nil
	}
	b = append(b, "       "...) // fills the last number
	for ; len(b) >= 8; b = b[8:] {
		packed = append(packed, math.Float64frombits(binary.LittleEndian.Uint64(b)))
	}
	return packed
}

// unpackRawInputs reads what packRawInputs wrote.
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

// inputRestorer gives the rows of a prediction, converted to a growing table's schema, the values
// that they have lost on the way.
type inputRestorer struct {
	growth *growth.Growth
	p      *prediction
	byRow  map[int][]rawInput
}

func newInputRestorer(g *growth.Growth, p *prediction) (*inputRestorer, error) {
	sent, err := unpackRawInputs(p.rawInputs)
	if err != nil {
		return nil, fmt.Errorf("read the remembered inputs: %w", err)
	}
	a := &inputRestorer{growth: g, p: p, byRow: map[int][]rawInput{}}
	for _, v := range sent {
		a.byRow[v.Row] = append(a.byRow[v.Row], v)
	}
	return a, nil
}

// restore edits row n. The table has no use for a column that it lacks.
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

// onlyInRelease returns the values of row n that the release knows, and the table does not yet.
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

// idsIn returns a sequence as JSON has it.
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

// withLabel is Schema.WithLabel for a table that may take a new class, or a wider range.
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
		return nil, fmt.Errorf("the row cannot be an example: %w", err)
	}
	return labelled, nil
}
