package scoring

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// A request and its reply are each a line of JSON, followed by little-endian float64s: the values
// of the rows, or the numbers of the outputs.

// EncodeRequest returns the request for a batch.
func EncodeRequest(q Request, rows []schemas.Row) []byte {
	b, _ := json.Marshal(q) // its fields always encode
	b = append(b, '\n')
	if len(rows) > 0 {
		b = slices.Grow(b, 8*len(rows)*len(rows[0]))
	}
	for _, row := range rows {
		b = appendNumbers(b, row)
	}
	return b
}

// DecodeRequest returns the question of a request, and its rows for DecodeRows.
func DecodeRequest(body []byte) (q Request, rows []byte, err error) {
	head, rows, _ := bytes.Cut(body, []byte("\n"))
	err = json.Unmarshal(head, &q)
	return q, rows, err
}

// DecodeRows returns rows that a model of the schema can read. Any value may be missing, as an
// unknown one is in a request.
func DecodeRows(b []byte, s *schemas.Schema) ([]schemas.Row, error) {
	width, limit := s.Values(), MaxBatchRows(s)
	if len(b)%(8*width) != 0 || len(b) > 8*width*limit {
		return nil, fmt.Errorf("%d bytes of rows, want up to %d rows of %d", len(b), limit, 8*width)
	}
	lenient := *s
	lenient.Columns = slices.Clone(s.Columns)
	for i := range lenient.Columns {
		lenient.Columns[i].Required = false
	}
	rows := make([]schemas.Row, 0, len(b)/8/width)
	label, anyLabel := s.LabelPlace(), s.LabelColumn().Min
	for row := range slices.Chunk(parseNumbers(b), width) {
		row[label] = anyLabel
		if err := lenient.Check(row); err != nil {
			return nil, fmt.Errorf("row %d: %w", len(rows)+1, err)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// reply is the JSON of Predictions. The outputs are without their numbers.
type reply struct {
	Predictions
	Numbers []int // by output: how many it has
}

// Encode returns the reply to a request.
func (a Predictions) Encode() []byte {
	r := reply{Predictions: a}
	r.Outputs = slices.Clone(a.Outputs)
	for i := range r.Outputs {
		t := &r.Outputs[i]
		r.Numbers, t.Numbers = append(r.Numbers, len(t.Numbers)), t.Numbers[:0]
	}
	b, _ := json.Marshal(r) // no floats are left in it
	b = append(b, '\n')
	for _, t := range a.Outputs {
		b = appendNumbers(b, t.Numbers)
	}
	return b
}

var errReply = errors.New("the reply does not have an answer for each row")

// DecodePredictions reads the reply to a request of so many rows.
func DecodePredictions(body []byte, rows int) (Predictions, error) {
	head, rest, _ := bytes.Cut(body, []byte("\n"))
	var r reply
	if json.Unmarshal(head, &r) != nil || len(r.Outputs) == 0 || len(r.Numbers) != len(r.Outputs) {
		return Predictions{}, errReply
	}
	for i, n := range r.Numbers {
		t := &r.Outputs[i]
		if n < 0 || n > len(rest)/8 {
			return Predictions{}, errReply
		}
		if n > 0 {
			t.Numbers, rest = parseNumbers(rest[:8*n]), rest[8*n:]
		}
		longest := max(len(t.Numbers), len(t.Flags), len(t.Texts))
		if t.Width < 0 || t.Width > schemas.MaxFeatures || t.Len() != rows*max(t.Width, 1) ||
			longest != t.Len() {
			return Predictions{}, errReply
		}
	}
	return r.Predictions, nil
}

func appendNumbers(b []byte, values []float64) []byte {
	for _, x := range values {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(x))
	}
	return b
}

func parseNumbers(b []byte) []float64 {
	values := make([]float64, len(b)/8)
	for i := range values {
		values[i] = math.Float64frombits(binary.LittleEndian.Uint64(b[8*i:]))
	}
	return values
}
