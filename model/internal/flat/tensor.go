// Package flat describes a model's parameters, which are one flat slice in every family. It names
// their tensors, quantises and prunes them, and puts them into files. It computes no outputs.
package flat

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/model/kernel"
)

// Tensor is a named part of the flat parameters.
type Tensor struct {
	Name   string // the layer's name, a dot and the tensor's role, as in dense1.weight
	Shape  []int  // in memory order, row-major
	Offset int    // index of its first value in the flat parameters
	// Weight marks a matrix of weights, whose last axis counts outputs. Files store this axis first,
	// as other programs do, and int8 uses one scale for each output.
	Weight bool
	// Table marks a table with one row for each id. Int8 uses one scale for each row.
	Table bool
	// Grows marks a vector that fills up from its start. Files leave out the zeros at its end.
	Grows bool
	// Frozen marks a tensor that training leaves as it is. Files store it behind the others.
	Frozen bool
}

// Len is the number of values.
func (t Tensor) Len() int { return NumElements(t.Shape) }

// numScales is the number of scales that the tensor has in int8; 0 if it stays float32.
func (t Tensor) numScales() int {
	switch {
	case t.Weight:
		return t.Outputs()
	case t.Table:
		return t.Shape[0]
	}
	return 0
}

// Outputs is the length of the last axis: for weights, the number of outputs.
func (t Tensor) Outputs() int { return t.Shape[len(t.Shape)-1] }

// Range is a part of the flat parameters.
type Range struct{ From, To int }

// NumElements is the number of values of a shape.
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

// Layout lists the tensors of a model, which lie one after the other.
type Layout []Tensor

// Size is the number of parameters.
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

// Bytes returns the size of the parameters as float32, and with int8 weights.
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

// Parameter describes one of the flat parameters for an error.
func (l Layout) Parameter(i int) string {
	for _, t := range l {
		if i < t.Offset+t.Len() {
			return fmt.Sprintf("parameter %d of %s", i-t.Offset, t.Name)
		}
	}
	return fmt.Sprintf("parameter %d", i)
}

// Errors about examples and numbers, for training and metrics alike.
var (
	ErrEmpty = errors.New("there are no examples")
	ErrNaN   = errors.New("a value is not finite")
)
