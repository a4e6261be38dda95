package inference

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/model"
)

// maxRows is the maximum number of rows in a request.
const maxRows = 4096

// checkTensors limits the numbers of a request's inputs and outputs.
func checkTensors(inputs, outputs int) error {
	if max(inputs, outputs) > predictor.MaxInputs {
		return fmt.Errorf("the request has %d inputs and %d outputs; expected at most %d of each",
			inputs, outputs, predictor.MaxInputs)
	}
	return nil
}

// Tensor is an input or output tensor of the Open Inference Protocol.
type Tensor struct {
	Name string `json:"name"` // a column name, or "features"
	// Datatype is one of the protocol's datatypes, such as FP32, FP64, INT64, BOOL or BYTES.
	Datatype string `json:"datatype"`
	Shape    []int  `json:"shape"` // [rows], [rows, 1], or [rows, features]
	// Data holds the values in row-major order, either flat or nested to match Shape. null means a
	// missing value.
	Data []any `json:"data,omitempty"`
	// Parameters is a JSON object. If the tensor is sent as binary data after the request's JSON,
	// the object's field binary_data_size gives the size of that data in bytes.
	Parameters any `json:"parameters,omitempty"`
}

// parameter returns the named parameter, or nil if it is missing. If parameters is not a JSON
// object, it is treated as empty, because some languages encode an empty object as [].
func parameter(parameters any, name string) any {
	object, _ := parameters.(map[string]any)
	return object[name]
}

// values returns a tensor's JSON data as a flat slice in row-major order.
func (t *Tensor) values() ([]any, error) {
	if parameter(t.Parameters, "shared_memory_region") != nil {
		return nil, fmt.Errorf("input %s: shared memory is not supported; send the data in the request",
			t.Name)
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

var errNested = errors.New("the nesting of the data does not match the shape")

// flatten appends the elements of a nested array to the slice `flat`, in row-major order.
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

// check returns an error unless a tensor holds n rows of the given width. It checks both the
// declared shape and the actual number of values (`count`).
func (t *Tensor) check(count, n, width int) error {
	switch {
	case count == 0:
		return fmt.Errorf("input %s: data is empty; expected 1 to %d rows", t.Name, maxRows)
	case n > maxRows:
		return fmt.Errorf("input %s: got %d rows; expected 1 to %d", t.Name, n, maxRows)
	case count != n*width && width > 1:
		return fmt.Errorf("input %s: got %d values; expected %d for each row", t.Name, count, width)
	case count != n*width:
		return fmt.Errorf("input %s: got %d values, but the first input has %d rows", t.Name,
			count, n)
	}
	if !slices.Equal(t.Shape, []int{n, width}) && (width > 1 || !slices.Equal(t.Shape, []int{n})) {
		return fmt.Errorf("input %s: shape is %v; expected [%d, %d]", t.Name, t.Shape, n, width)
	}
	return nil
}

// checkValues checks that the values match the tensor's datatype. null is allowed and means a
// missing value. The schema later checks whether the values are valid for the column.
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
			is = "not a number, string or boolean"
		}
		if want == "" {
			return fmt.Errorf("input %s: datatype is %q; expected BYTES, BOOL or a numeric type such as "+
				"FP64 or INT64",
				t.Name, t.Datatype)
		}
		if is != want {
			return fmt.Errorf("input %s: value %d is %s, but datatype %s requires %s",
				t.Name, i+1, is, t.Datatype,
				want)
		}
	}
	return nil
}

// valueKind returns the JSON type of a datatype's values, or "" if the datatype is unknown.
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

// featuresInput is the name of a tensor with which a client can send already encoded features
// instead of one input per column. If the schema has a column with this name, the name refers to
// that column instead.
const featuresInput = "features"

// isFeatureMatrix reports whether the inputs start with the "features" tensor rather than with a
// column.
func isFeatureMatrix(m *model.Model, inputs []Tensor) bool {
	return len(inputs) > 0 && inputs[0].Name == featuresInput && !hasColumn(m.Schema, featuresInput)
}

func hasColumn(s *schemas.Schema, name string) bool {
	return slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.Name == name })
}

// maxFeature is the maximum absolute value in the "features" input. It is large enough for every id
// that a model accepts.
const maxFeature = 1 << 24

// readFeatureMatrix reads the "features" input, which the client has already encoded for the model:
// numbers are standardised, categories are one-hot encoded, and ids are integers. The returned
// slice points into the given scratch buffers.
func readFeatureMatrix(m *model.Model, in inputs, space *scratch) ([]float32, int, error) {
	t, width := &in.tensors[0], m.Network.Inputs()
	if len(in.tensors) > 1 {
		return nil, 0, errors.New("input features: cannot be combined with other inputs")
	}
	if t.Datatype != "FP32" {
		return nil, 0, fmt.Errorf("input features: datatype is %q; expected FP32", t.Datatype)
	}
	var v schemas.Values
	if err := in.values(0, &v); err != nil {
		return nil, 0, err
	}
	n, shaped := v.Len()/width, *t
	// A client may send images in the model's input shape instead of as flat rows. The values are
	// in the same order, so treat the tensor as flat.
	if slices.Equal(t.Shape, append([]int{n}, m.Schema.Input()...)) {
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
			return nil, 0, fmt.Errorf("input features: value %d is not a number within ±%d", i+1, maxFeature)
		}
		x[i] = float32(f)
	}
	if at, rows := m.Network.BadID(x); at >= 0 {
		return nil, 0, fmt.Errorf("input features: row %d: value %d is %s; expected an integer id "+
			"from 0 to %d",
			at/width+1, at%width+1, strconv.FormatFloat(float64(x[at]), 'f', -1, 32), rows-1)
	}
	return x, n, nil
}
