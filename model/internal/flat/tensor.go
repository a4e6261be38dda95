// Package flat describes the layout of a model's parameters, which every model family stores as one
// flat slice. A Layout lists the named tensors in that slice. Its methods quantise and prune the
// parameters, and convert them to and from safetensors files. The package does not evaluate models.
package flat

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/kernel"
)

// Tensor is a named part of the flat parameters.
type Tensor struct {
	Name   string // the layer's name, a dot and the tensor's role, as in dense1.weight
	Shape  []int  // length of each axis; the values are stored in row-major order
	Offset int    // index of the tensor's first value in the flat parameter slice
	// Weight marks a weight matrix whose last axis is the output axis. Files store that axis first,
	// as other frameworks do, and int8 quantisation uses one scale per output.
	Weight bool
	// Table marks an embedding table with one row per id. Int8 quantisation uses one scale per row.
	Table bool
	// Grows marks a vector that training fills gradually from its start, such as the leaves of
	// boosted trees. The unused part is zero, and model files omit these trailing zeros.
	Grows bool
	// Frozen marks a tensor that training does not change. Files store frozen tensors after all
	// others.
	Frozen bool
}

// Len returns the number of elements in the tensor.
func (t Tensor) Len() int { return NumElements(t.Shape) }

// numScales returns the number of scales that the tensor has when quantised to int8, or 0 if it
// stays float32.
func (t Tensor) numScales() int {
	switch {
	case t.Weight:
		return t.Outputs()
	case t.Table:
		return t.Shape[0]
	}
	return 0
}

// Outputs returns the length of the last axis, which for a weight matrix is the number of outputs.
func (t Tensor) Outputs() int { return t.Shape[len(t.Shape)-1] }

// Range is a range of indices in the flat parameters.
type Range struct{ From, To int }

// NumElements returns the number of elements in a tensor of the given shape.
func NumElements(shape []int) int {
	n := 1
	for _, d := range shape {
		n *= d
	}
	return n
}

// Finite reports whether every value is a finite number.
func Finite(x []float32) bool {
	top := kernel.MaxAbs(x)
	return top-top == 0
}

// IndexNonFinite returns the index of the first value that is NaN or infinite, or -1.
func IndexNonFinite(x []float32) int {
	if Finite(x) {
		return -1
	}
	return slices.IndexFunc(x, func(v float32) bool { return v-v != 0 })
}

// Layout lists the tensors of a model in the order in which they are stored in the flat parameters.
type Layout []Tensor

// Size returns the total number of parameters.
func (l Layout) Size() (n int) {
	for _, t := range l {
		n += t.Len()
	}
	return n
}

// Frozen returns the frozen tensors.
func (l Layout) Frozen() Layout {
	return slices.DeleteFunc(slices.Clone(l), func(t Tensor) bool { return !t.Frozen })
}

// Names returns the tensors' names.
func (l Layout) Names() (names []string) {
	for _, t := range l {
		names = append(names, t.Name)
	}
	return names
}

// Bytes returns the size of the parameters in bytes, both as float32 and with the weights quantised
// to int8.
func (l Layout) Bytes() (float, int8 int) {
	for _, t := range l {
		float += 4 * t.Len()
		if scales := t.numScales(); scales > 0 {
			int8 += t.Len() + 4*scales
		} else {
			int8 += 4 * t.Len()
		}
	}
	return float, int8
}

// Parameter describes the parameter at index i, for use in error messages.
func (l Layout) Parameter(i int) string {
	for _, t := range l {
		if i < t.Offset+t.Len() {
			return fmt.Sprintf("parameter %d of %s", i-t.Offset, t.Name)
		}
	}
	return fmt.Sprintf("parameter %d", i)
}

// Errors for empty or non-finite data, shared by training and evaluation.
var (
	ErrEmpty = errors.New("there are no examples")
	ErrNaN   = errors.New("a value is not finite")
)
