package inference

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"choir.example/internal/encoding/jsonvalue"
)

// decodeStrict decodes a JSON object. It rejects unknown fields and trailing data.
func decodeStrict(body []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return explainDecodeError(err, body, into)
	}
	if _, err := d.Token(); err != io.EOF {
		return errors.New("body: unexpected text after the JSON object")
	}
	return preserveIntegers(body, into)
}

// explainDecodeError rewrites a JSON decoding error so that it refers to the request body rather
// than to Go types.
func explainDecodeError(err error, body []byte, into any) error {
	if syntax := (*json.SyntaxError)(nil); errors.As(err, &syntax) {
		return fmt.Errorf("body: %w at byte %d", err, syntax.Offset)
	}
	if kind := (*json.UnmarshalTypeError)(nil); errors.As(err, &kind) {
		where := "body"
		if kind.Field != "" {
			where = "body: " + kind.Field
		}
		return fmt.Errorf("%s: found %s at byte %d; expected %s", where, kind.Value, kind.Offset,
			jsonTypeName(kind.Type))
	}
	switch {
	case errors.Is(err, io.EOF):
		return errors.New("body: empty; expected a JSON object")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("body: unexpected end of the JSON object")
	}
	var all any
	if json.Unmarshal(body, &all) == nil {
		if where, field := unknownField("body: ", all, reflect.TypeOf(into).Elem()); field != "" {
			return fmt.Errorf("%sunknown field %q", where, field)
		}
	}
	return fmt.Errorf("body: %w", err)
}

// unknownField searches decoded JSON (`value`) for a field that the Go type t does not have. It
// returns the location and name of the first such field. The search is needed because encoding/json
// has no error type for unknown fields.
func unknownField(where string, value any, t reflect.Type) (in, field string) {
	switch value := value.(type) {
	case []any:
		for i := 0; i < len(value) && t.Kind() == reflect.Slice && field == ""; i++ {
			in, field = unknownField(where, value[i], t.Elem())
		}
	case map[string]any:
		if t.Kind() != reflect.Struct {
			return "", ""
		}
		for _, name := range slices.Sorted(maps.Keys(value)) {
			i := slices.IndexFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
				tag, _, _ := strings.Cut(f.Tag.Get("json"), ",")
				return strings.EqualFold(tag, name)
			})
			if i < 0 {
				return where, name
			}
			if in, field = unknownField(where+name+": ", value[name], t.Field(i).Type); field != "" {
				break
			}
		}
	}
	return in, field
}

// jsonTypeName returns the name of the JSON type that corresponds to t, for use in error messages.
func jsonTypeName(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Struct, reflect.Map:
		return "an object"
	case reflect.Slice:
		return "an array"
	case reflect.Int:
		return "an integer"
	case reflect.Float64:
		return "a 64-bit floating-point number"
	case reflect.Bool:
		return "true or false"
	}
	return "a string"
}

// decodeInfer decodes a prediction request and the binary data after it, and passes the request to
// the callback. The request's slices are reused afterwards, so the callback may retain only its
// strings.
//
// Most requests are simple enough for fastParser, which is five times as fast as encoding/json but
// supports only a subset of JSON. All other requests, including invalid ones, fall back to
// encoding/json.
func decodeInfer(text, tensors []byte, use func(req *inferRequest) error) error {
	q := fastParserPool.Get().(*fastParser)
	defer fastParserPool.Put(q)
	defer q.clear()
	if len(tensors) == 0 && q.infer(string(text)) {
		return use(&q.req)
	}
	var req inferRequest
	if err := decodeStrict(text, &req); err != nil {
		return newRequestError(failedBody, err)
	}
	if len(tensors) > 0 {
		space := scratchPool.Get().(*scratch)
		defer space.free()
		var err error
		if req.packed, err = readBinaryTensors(req.Inputs, tensors, space); err != nil {
			return newRequestError(failedInputs, err)
		}
	}
	return use(&req)
}

// fastParser is a fast JSON parser for simple prediction requests. It holds the text that remains
// to be parsed, and the request parsed so far. Each method consumes the next JSON element, or
// returns false if that element does not have the expected form. The slices in the parsed request
// point into the parser's buffers, which are reused for the next request.
type fastParser struct {
	text   string
	req    inferRequest
	inputs []Tensor
	shapes []int
	values []any
}

var fastParserPool = sync.Pool{New: func() any { return new(fastParser) }}

// maxPooledValues limits the buffers that a fastParser keeps between requests. Buffers with room
// for more values than this are discarded.
const maxPooledValues = 4096

// clear resets the parser for reuse.
func (q *fastParser) clear() {
	if cap(q.values)+cap(q.inputs) > maxPooledValues {
		q.inputs, q.values, q.shapes = nil, nil, nil
	}
	clear(q.inputs)
	clear(q.values)
	q.text, q.req, q.inputs, q.shapes, q.values = "", inferRequest{}, q.inputs[:0], q.shapes[:0],
		q.values[:0]
}

// infer parses a prediction request of the form {"id":"…","model_name":"…","inputs":[…]}. It
// returns false if the text has escaped characters, numbers with exponents or any other field. The
// caller then falls back to encoding/json.
func (q *fastParser) infer(text string) bool {
	q.text = text
	ok := q.object(func(key string) (ok bool) {
		switch {
		case key == "id":
			q.req.ID, ok = q.str()
		case key == "model_name":
			q.req.ModelName, ok = q.str()
		case key == "inputs" && q.req.Inputs == nil:
			ok = q.array(func() bool {
				t, ok := q.tensor()
				q.inputs = append(q.inputs, t)
				return ok
			})
			q.req.Inputs = q.inputs
		}
		return ok
	})
	q.skipSpace()
	return ok && q.text == ""
}

// tensor parses one input tensor.
func (q *fastParser) tensor() (t Tensor, ok bool) {
	ok = q.object(func(key string) (ok bool) {
		switch {
		case key == "name":
			t.Name, ok = q.str()
		case key == "datatype":
			t.Datatype, ok = q.str()
		case key == "shape" && t.Shape == nil:
			at := len(q.shapes)
			ok = q.array(func() bool {
				before := q.text
				n, ok := q.number()
				q.shapes = append(q.shapes, int(n))
				// Like encoding/json, reject 1.0 where an integer is expected.
				fraction := strings.Contains(before[:len(before)-len(q.text)], ".")
				return ok && !fraction && float64(int32(n)) == n
			})
			t.Shape = slices.Clip(q.shapes[at:])
		case key == "data" && t.Data == nil:
			at := len(q.values)
			ok = q.array(func() bool {
				v, ok := q.value()
				q.values = append(q.values, v)
				return ok
			})
			t.Data = slices.Clip(q.values[at:])
		}
		return ok
	})
	return t, ok
}

func (q *fastParser) skipSpace() {
	i := 0
	for i < len(q.text) &&
		(q.text[i] == ' ' || q.text[i] == '\t' || q.text[i] == '\r' || q.text[i] == '\n') {
		i++
	}
	q.text = q.text[i:]
}

// consume skips white space and then consumes the byte c. It reports whether c was next.
func (q *fastParser) consume(c byte) bool {
	q.skipSpace()
	if q.text == "" || q.text[0] != c {
		return false
	}
	q.text = q.text[1:]
	return true
}

// object parses a non-empty object. It calls field to parse the value of each key.
func (q *fastParser) object(field func(key string) bool) bool {
	return q.consume('{') && q.list('}', func() bool {
		key, ok := q.str()
		return ok && q.consume(':') && field(key)
	})
}

// array parses a non-empty array.
func (q *fastParser) array(element func() bool) bool {
	return q.consume('[') && q.list(']', element)
}

func (q *fastParser) list(end byte, element func() bool) bool {
	for element() {
		if q.consume(end) {
			return true
		}
		if !q.consume(',') {
			return false
		}
	}
	return false
}

// str parses a string of printable ASCII without escapes.
func (q *fastParser) str() (string, bool) {
	if !q.consume('"') {
		return "", false
	}
	for i := range len(q.text) {
		switch c := q.text[i]; {
		case c == '"':
			s := q.text[:i]
			q.text = q.text[i+1:]
			return s, true
		case c == '\\' || c < ' ' || c > '~':
			return "", false
		}
	}
	return "", false
}

// number parses a number without an exponent.
func (q *fastParser) number() (float64, bool) {
	q.skipSpace()
	i := 0
	digits := func() (n int) {
		for i < len(q.text) && q.text[i] >= '0' && q.text[i] <= '9' {
			i, n = i+1, n+1
		}
		return n
	}
	if strings.HasPrefix(q.text, "-") {
		i++
	}
	zero := i < len(q.text) && q.text[i] == '0'
	if n := digits(); n == 0 || zero && n > 1 {
		return 0, false
	}
	if i < len(q.text) && q.text[i] == '.' {
		i++
		if digits() == 0 {
			return 0, false
		}
	}
	x, err := strconv.ParseFloat(q.text[:i], 64)
	q.text = q.text[i:]
	return x, err == nil
}

// value parses a string, number, boolean or null.
func (q *fastParser) value() (any, bool) {
	q.skipSpace()
	switch {
	case strings.HasPrefix(q.text, "true"):
		q.text = q.text[len("true"):]
		return true, true
	case strings.HasPrefix(q.text, "false"):
		q.text = q.text[len("false"):]
		return false, true
	case strings.HasPrefix(q.text, "null"):
		q.text = q.text[len("null"):]
		return nil, true
	case strings.HasPrefix(q.text, `"`):
		return q.str()
	}
	before := q.text
	x, ok := q.number()
	if ok && jsonvalue.IsInexactInteger(x) {
		return jsonvalue.Number(before[:len(before)-len(q.text)]), true
	}
	return x, ok
}
