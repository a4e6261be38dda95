package inference

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// maxRows is the maximum number of rows in a request.
const maxRows = 4096

// Tensor is an input or output of the protocol.
type Tensor struct {
	Name string `json:"name"` // name of a column, or features
	// FP32, FP64, INT64, BOOL, BYTES or another one of the protocol
	Datatype string `json:"datatype"`
	Shape    []int  `json:"shape"` // [rows], [rows, 1], or [rows, features]
	// row-major, flat or nested like the shape; null is a missing value
	Data []any `json:"data,omitempty"`
	// an object; binary_data_size is the size of the tensor's data after the JSON
	Parameters any `json:"parameters,omitempty"`
}

// parameter returns a parameter of the protocol, nil if it is missing. Parameters that are not an
// object count as empty, because some languages encode an empty object as [].
func parameter(parameters any, name string) any {
	object, _ := parameters.(map[string]any)
	return object[name]
}

// values returns a tensor's JSON data, row after row.
func (t *Tensor) values() ([]any, error) {
	if parameter(t.Parameters, "shared_memory_region") != nil {
		return nil, fmt.Errorf("input %s: shared memory is not supported; send the data", t.Name)
	}
	if len(t.Data) > 0 && len(t.Shape) > 1 {
		if _, nested := t.Data[0].([]any); nested {
			flat, err := flatten(nil, t.Data, t.Shape)
			if err != nil {
				return nil, fmt.Errorf("input %s: %w %v", t.Name, err, t.Shape)
			}
			return flat, nil
		}
	}
	return t.Data, nil
}

var errNested = errors.New("its data are not nested like its shape")

// flatten appends the values of nested data to flat.
func flatten(flat, nested []any, shape []int) ([]any, error) {
	if len(shape) == 1 {
		if len(nested) != shape[0] {
			return nil, errNested
		}
		return append(flat, nested...), nil
	}
	if len(nested) != shape[0] {
		return nil, errNested
	}
	for _, v := range nested {
		inner, ok := v.([]any)
		if !ok {
			return nil, errNested
		}
		var err error
		if flat, err = flatten(flat, inner, shape[1:]); err != nil {
			return nil, err
		}
	}
	return flat, nil
}

// check compares a tensor's shape and number of values with n rows of width values.
func (t *Tensor) check(count, n, width int) error {
	switch {
	case count == 0:
		return fmt.Errorf("input %s: data is empty, want 1 to %d rows", t.Name, maxRows)
	case n > maxRows:
		return fmt.Errorf("input %s: %d rows, want 1 to %d rows", t.Name, n, maxRows)
	case count != n*width && width > 1:
		return fmt.Errorf("input %s: %d values, want %d for each row", t.Name, count, width)
	case count != n*width:
		return fmt.Errorf("input %s: %d values, but the first input has %d rows", t.Name,
			count, n)
	}
	if !slices.Equal(t.Shape, []int{n, width}) && (width > 1 || !slices.Equal(t.Shape, []int{n})) {
		return fmt.Errorf("input %s: shape %v, want [%d, %d]", t.Name, t.Shape, n, width)
	}
	return nil
}

// checkValues checks the values against the datatype; null is a missing value. The schema checks
// later whether the column takes them.
func (t *Tensor) checkValues(values []any) error {
	want := valueKind(t.Datatype)
	for i, v := range values {
		var is string
		switch v.(type) {
		case nil:
			continue
		case float64, json.Number:
			is = "a number"
		case string:
			is = "a string"
		case bool:
			is = "a boolean"
		default:
			is = "neither number, string nor boolean"
		}
		if want == "" {
			return fmt.Errorf("input %s: datatype %q, want FP64, INT64 or another number, BYTES or BOOL",
				t.Name, t.Datatype)
		}
		if is != want {
			return fmt.Errorf("input %s: value %d is %s, datatype %s wants %s", t.Name, i+1, is, t.Datatype,
				want)
		}
	}
	return nil
}

// valueKind returns the JSON type of a datatype's values, empty for an unknown datatype.
func valueKind(datatype string) string {
	switch datatype {
	case "FP64", "FP32", "FP16", "INT64", "INT32", "INT16", "INT8", "UINT64", "UINT32", "UINT16",
		"UINT8":
		return "a number"
	case "BYTES":
		return "a string"
	case "BOOL":
		return "a boolean"
	}
	return ""
}

// featuresInput is the name of the tensor that can replace all columns, unless a column has this
// name.
const featuresInput = "features"

// isFeatureMatrix reports whether the inputs are that tensor.
func isFeatureMatrix(m *model.Model, inputs []Tensor) bool {
	return len(inputs) > 0 && inputs[0].Name == featuresInput && !hasColumn(m.Schema, featuresInput)
}

func hasColumn(s *schemas.Schema, name string) bool {
	return slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.Name == name })
}

// maxFeature bounds the values of the input "features". All ids are below it.
const maxFeature = 1 << 24

// readFeatureMatrix reads the input "features". Its values are standardised or one-hot encoded; ids
// are whole numbers. The result is in scratch memory.
func readFeatureMatrix(m *model.Model, in inputs, space *scratch) ([]float32, int, error) {
	t, width := &in.tensors[0], m.Network.Inputs()
	if len(in.tensors) > 1 {
		return nil, 0, errors.New("input features: it cannot be combined with other inputs")
	}
	if t.Datatype != "FP32" {
		return nil, 0, fmt.Errorf("input features: datatype %q, want FP32", t.Datatype)
	}
	var v schemas.Values
	if err := in.values(0, &v); err != nil {
		return nil, 0, err
	}
	n, shaped := v.Len()/width, *t
	if slices.Equal(t.Shape, append([]int{n}, m.Schema.Input()...)) { // images
		shaped.Shape = []int{n, width}
	}
	if err := shaped.check(v.Len(), n, width); err != nil {
		return nil, 0, err
	}
	space.x = resize(space.x, v.Len())
	x := space.x
	for i := range x {
		f, ok := 0.0, true
		if v.Numbers != nil {
			f = v.Numbers[i]
		} else {
			f, ok = v.Mixed[i].(float64)
		}
		if !ok || !(f <= maxFeature && f >= -maxFeature) {
			return nil, 0, fmt.Errorf("input features: value %d is not a number in ±%d", i+1, maxFeature)
		}
		x[i] = float32(f)
	}
	if at, rows := m.Network.BadID(x); at >= 0 {
		return nil, 0, fmt.Errorf("input features: row %d: value %d is %s, want an id, a whole number of 0 to %d",
			at/width+1, at%width+1, strconv.FormatFloat(float64(x[at]), 'f', -1, 32), rows-1)
	}
	return x, n, nil
}
