package predict

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strconv"

	"choir.example/internal/encoding/jsonvalue"
)

// asJSON converts a Go value to the representation that a node gets by decoding a JSON request.
func asJSON(value any) (_ any, err error) {
	v := reflect.ValueOf(value)
	// A slice, other than a []byte, is a list of item ids such as a customer's history. Everything
	// else is a single value.
	if v.Kind() != reflect.Slice || v.Type().Elem().Kind() == reflect.Uint8 {
		return scalar(value)
	}
	list := make([]any, v.Len())
	for i := range list {
		if list[i], err = scalar(v.Index(i).Interface()); err != nil {
			return nil, fmt.Errorf("id %d: %w", i+1, err)
		}
	}
	return list, nil
}

// scalar converts a single Go value to the type that decoding a JSON request would give. It rejects
// a float32, because an id in a float32 may already have lost digits.
func scalar(value any) (any, error) {
	if n, ok := value.(json.Number); ok {
		return jsonvalue.Number(string(n)), nil
	}
	switch v := reflect.ValueOf(value); {
	case value == nil, v.Kind() == reflect.Float64 && math.IsNaN(v.Float()):
		return nil, nil
	case v.Kind() == reflect.Float64:
		return v.Float(), nil
	case v.Kind() == reflect.String:
		return v.String(), nil
	case v.Kind() == reflect.Bool:
		return v.Bool(), nil
	case v.CanInt():
		return jsonvalue.Number(strconv.FormatInt(v.Int(), 10)), nil
	case v.CanUint():
		return jsonvalue.Number(strconv.FormatUint(v.Uint(), 10)), nil
	}
	return nil, fmt.Errorf("the value has type %T; expected a string, a bool, an integer or a float64",
		value)
}
