package inference

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/jsonvalue"
	"choir.example/internal/predict/predictor"
)

// preserveIntegers restores large integers in a decoded prediction request or feedback.
// encoding/json decodes numbers as float64, which can round a long id. If any value may have been
// rounded, preserveIntegers decodes the affected data from body again, without loss.
func preserveIntegers(body []byte, decoded any) (err error) {
	var inputs []Tensor
	outcome := new(any)
	switch v := decoded.(type) {
	case *inferRequest:
		inputs = v.Inputs
		if v.Parameters != nil {
			err = preserveItemIntegers(body, v.Parameters)
		}
	case *Feedback:
		inputs, outcome = v.Inputs, &v.Outcome
	}
	rounded := func(t Tensor) bool { return slices.ContainsFunc(t.Data, jsonvalue.MayBeRounded) }
	if !jsonvalue.MayBeRounded(*outcome) && !slices.ContainsFunc(inputs, rounded) || err != nil {
		return err
	}
	var raw struct {
		Inputs  []struct{ Data json.RawMessage }
		Outcome json.RawMessage
	}
	if err := json.Unmarshal(body, &raw); err != nil {
		return err
	}
	for i := range inputs {
		if rounded(inputs[i]) {
			v, err := jsonvalue.Value(raw.Inputs[i].Data)
			if err != nil {
				return err
			}
			inputs[i].Data, _ = v.([]any)
		}
	}
	if jsonvalue.MayBeRounded(*outcome) {
		*outcome, err = jsonvalue.Value(raw.Outcome)
	}
	return err
}

// preserveItemIntegers restores large item ids in a request's "exclude" and "candidates"
// parameters, which JSON decoding may have rounded. See preserveIntegers.
func preserveItemIntegers(body []byte, parameters any) (err error) {
	for _, name := range []string{predictor.Exclude, predictor.Candidates} {
		if !jsonvalue.MayBeRounded(parameter(parameters, name)) {
			continue
		}
		var raw struct{ Parameters map[string]json.RawMessage }
		if err := json.Unmarshal(body, &raw); err != nil {
			return err
		}
		if parameters.(map[string]any)[name], err = jsonvalue.Value(raw.Parameters[name]); err != nil {
			return err
		}
	}
	return nil
}

// integers converts a tensor of integers to float64 values, and stores them in x. at(i) returns the
// tensor's i-th integer. If the conversion would round any integer, the result holds all values as
// exact JSON numbers instead.
func integers[T int64 | uint64](x []float64, at func(i int) T) schemas.Values {
	for i := range x {
		x[i] = float64(at(i))
	}
	// Return the float64 values if no integer was rounded. If the tensor has too many rows, skip
	// the exact conversion too, because the request will be rejected anyway.
	if !slices.ContainsFunc(x, jsonvalue.IsInexactInteger) || len(x) > maxRows {
		return schemas.Values{Numbers: x}
	}
	mixed := make([]any, len(x))
	for i := range x {
		mixed[i] = jsonvalue.Number(fmt.Sprint(at(i)))
	}
	return schemas.Values{Mixed: mixed}
}

// integerContents converts the integers of a gRPC tensor to input values, without rounding large
// ones.
func integerContents[T int64 | uint64](all []T) schemas.Values {
	return integers(make([]float64, len(all)), func(i int) T { return all[i] })
}

// checkPrecision rejects ids, categories and end dates that are too large to be represented exactly
// in an FP32 or FP16 tensor.
func (t *Tensor) checkPrecision(s *schemas.Schema, v *schemas.Values) error {
	var limit float64
	switch t.Datatype {
	case "FP32":
		limit = 1 << 24
	case "FP16":
		limit = 1 << 11
	default:
		return nil
	}
	large := func(x float64) bool { return math.Abs(x) >= limit }
	names := func(c schemas.Column) bool {
		return c.Name == t.Name && (c.Kind != schemas.Numeric && c.Kind != schemas.Time || c.Since != "")
	}
	if slices.ContainsFunc(v.Numbers, large) && slices.ContainsFunc(s.Columns, names) {
		return fmt.Errorf("input %s: the values are too large for %s and may have lost digits; send "+
			"INT64 or BYTES",
			t.Name, t.Datatype)
	}
	return nil
}
