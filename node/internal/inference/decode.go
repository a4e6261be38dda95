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
	"strings"
)

// decodeStrict decodes a JSON object. It rejects unknown fields, trailing data, and more parts than
// the limit (see maxParts).
func decodeStrict(body []byte, into any, limit int) error {
	if err := checkParts(body, limit); err != nil {
		return err
	}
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
func decodeInfer(text, tensors []byte, use func(req *inferRequest) error) error {
	var req inferRequest
	if err := decodeStrict(text, &req, maxParts); err != nil {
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
