package flat

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/kernel"
)

// Int8Tensor is a tensor of a quantised model. Weights are symmetric int8 with one scale for each
// output (Jacob et al. 2018, §2.1; Krishnamoorthi 2018, §3.1): w ≈ Scales[o]·Weights[o]. Embedding
// tables have one scale for each row. All other tensors stay float32.
type Int8Tensor struct {
	// Weights is a matrix with one row per output and one column per input. The outputs are the
	// last axis of the original tensor, so this matrix is its transpose. Embedding tables are not
	// transposed. Weights is nil if the tensor stays float32.
	Weights []int8
	Scales  []float32 // one finite scale per output or table row; nil if the tensor stays float32
	Floats  []float32 // the values of a tensor that stays float32
	Sparse  bool      // whether zero weights are omitted in files
}

// ErrNoFloats is returned when a model cannot be compressed because its float32 parameters are
// missing or not finite.
var ErrNoFloats = errors.New("the float32 parameters are missing or not finite")

// Quantise converts a network's weights to int8. It returns ErrNoFloats if params has the wrong
// length or is not finite.
func (l Layout) Quantise(params []float32) ([]Int8Tensor, error) {
	if len(params) != l.Size() || !Finite(params) {
		return nil, ErrNoFloats
	}
	out := make([]Int8Tensor, len(l))
	for i, t := range l {
		body := ToFile(t, params)
		scales := t.numScales()
		if scales == 0 {
			out[i].Floats = body
			continue
		}
		k := t.Len() / scales
		out[i] = Int8Tensor{Weights: make([]int8, t.Len()), Scales: make([]float32, scales)}
		for o := range out[i].Scales {
			out[i].Scales[o] = kernel.QuantiseRow(out[i].Weights[o*k:(o+1)*k], body[o*k:(o+1)*k])
		}
	}
	return out, nil
}

// CheckInt8 returns an error if the quantised tensors do not match the layout or contain invalid
// values.
func (l Layout) CheckInt8(tensors []Int8Tensor) error {
	if len(tensors) != len(l) {
		return fmt.Errorf("found %d tensors; expected %d", len(tensors), len(l))
	}
	for i, t := range l {
		q := &tensors[i]
		weights, scales, floats := 0, t.numScales(), t.Len()
		if scales > 0 {
			weights, floats = t.Len(), 0
		}
		if len(q.Weights) != weights || len(q.Scales) != scales || len(q.Floats) != floats {
			return fmt.Errorf("%s does not match the shape %v", t.Name, t.Shape)
		}
		if !Finite(q.Scales) || !Finite(q.Floats) {
			return fmt.Errorf("%s: a value is not finite", t.Name)
		}
		if slices.Contains(q.Weights, -128) {
			return fmt.Errorf("%s: a weight is -128; expected -127 to 127", t.Name)
		}
	}
	return nil
}

// Dequantise converts q to float32 and writes the values to the position of t in the flat
// parameters.
func Dequantise(q Int8Tensor, t Tensor, params []float32) {
	at := params[t.Offset:][:t.Len()]
	switch {
	case t.Table:
		for i := range at {
			at[i] = float32(q.Weights[i]) * q.Scales[i/t.Outputs()]
		}
		return
	case !t.Weight:
		copy(at, q.Floats)
		return
	}
	outputs := t.Outputs()
	inputs := t.Len() / outputs
	for i := range at {
		o := i % outputs
		at[i] = float32(q.Weights[o*inputs+i/outputs]) * q.Scales[o]
	}
}
