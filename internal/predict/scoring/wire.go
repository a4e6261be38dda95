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

// Requests and replies have the same format: one line of JSON followed by little-endian float64
// values. In a request, the float64 values are the input rows. In a reply, they are the model's
// numeric outputs.

// EncodeRequest encodes the request for one batch of rows.
func EncodeRequest(q Request, rows []schemas.Row) []byte {
	b, _ := json.Marshal(q) // cannot fail for these field types
	b = append(b, '\n')
	if len(rows) > 0 {
		b = slices.Grow(b, 8*len(rows)*len(rows[0]))
	}
	for _, row := range rows {
		b = appendNumbers(b, row)
	}
	return b
}

// DecodeRequest splits a request body into the options and the encoded rows. Pass the rows to
// DecodeRows.
func DecodeRequest(body []byte) (q Request, rows []byte, err error) {
	head, rows, _ := bytes.Cut(body, []byte("\n"))
	err = json.Unmarshal(head, &q)
	return q, rows, err
}

// DecodeRows decodes rows and checks that they are valid inputs for a model with the given schema.
// It accepts missing values even in required columns, because unknown values are encoded as
// missing.
func DecodeRows(b []byte, s *schemas.Schema) ([]schemas.Row, error) {
	width, limit := s.Values(), MaxBatchRows(s)
	if len(b)%(8*width) != 0 || len(b) > 8*width*limit {
		return nil, fmt.Errorf("the encoded rows take %d bytes; expected up to %d whole rows of %d "+
			"bytes each",
			len(b), limit, 8*width)
	}
	lenient := *s
	lenient.Columns = slices.Clone(s.Columns)
	for i := range lenient.Columns {
		lenient.Columns[i].Required = false
	}
	rows := make([]schemas.Row, 0, len(b)/8/width)
	label, end := s.Place(s.Label)
	for row := range slices.Chunk(parseNumbers(b), width) {
		clear(row[label:end])
		row[label] = s.LabelColumn().Min
		if err := schemas.CheckInputs(&lenient, row); err != nil {
			return nil, fmt.Errorf("row %d: %w", len(rows)+1, err)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// reply is the JSON part of encoded Predictions. The numeric values of the outputs follow
// separately in binary form.
type reply struct {
	Predictions
	Numbers []int // number of numeric values in each output
}

// Encode encodes the predictions as a reply.
func (a Predictions) Encode() []byte {
	r := reply{Predictions: a}
	r.Outputs = slices.Clone(a.Outputs)
	for i := range r.Outputs {
		t := &r.Outputs[i]
		r.Numbers, t.Numbers = append(r.Numbers, len(t.Numbers)), t.Numbers[:0]
	}
	b, _ := json.Marshal(r) // cannot fail, because the floats have been removed
	b = append(b, '\n')
	for _, t := range a.Outputs {
		b = appendNumbers(b, t.Numbers)
	}
	return b
}

var errReply = errors.New("the reply does not have a prediction for each row")

// DecodePredictions decodes the reply to a request that had the given number of rows.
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
