package importer

import (
	"errors"
	"slices"
)

// A value represents a tensor of the graph for a single row. It is either a constant or a view of a
// layer's output. A view stores, for each element, its index in that output, so operators that only
// move elements need no layer. Values share their slices and never modify them.
type value struct {
	present bool  // false for an omitted optional input
	shape   []int // shape for one example, so the batch axis has length 1
	// index of the batch axis, or noAxis; always noAxis if the batch size is fixed at 1
	batchAxis int
	float     bool // false if the elements are integers or booleans

	// A constant stores its elements in floats, or in ints if they are integers or booleans.
	floats []float32
	ints   []int64

	// These two fields are used if the value is not a constant. `layer` computes the value, and
	// `indices` holds the position of each element in that layer's output.
	layer   *layer
	indices []int32

	// sequence holds the tensors of an ONNX sequence. If it is set, the other data fields are
	// unused.
	sequence []value
}

const (
	noAxis  = -1
	maxRank = 16
	// dynamicBatch is a placeholder for the batch size in shapes that the graph computes.
	dynamicBatch int64 = -1<<62 + 1
)

// size returns the number of elements in a shape. It does not check for overflow, so the shape must
// already have been checked by chargeBudget.
func size(shape []int) int {
	n := 1
	for _, length := range shape {
		n *= length
	}
	return n
}

// chargeBudget counts a tensor of the given shape towards the import's memory limit. `room` points
// to the number of elements that may still be allocated. chargeBudget reduces that number, or
// returns an error if the tensor does not fit. Call it before allocating the tensor.
func chargeBudget(room *int, shape ...int) error {
	n := int64(1)
	for _, length := range shape {
		if length < 0 || len(shape) > maxRank {
			return malformed("a tensor has the invalid shape %v", shape[:min(len(shape), maxRank)])
		}
		if n *= int64(max(length, 1)); length > *room || n > int64(*room) {
			return errors.New("the graph computes too many values; " +
				"export a smaller model, with its constants folded")
		}
	}
	*room -= int(n)
	return nil
}

// chargeBudgetLike counts a new value of the given shape towards the import's memory limits. It
// uses constantBudget if v is a constant, and indexBudget if v comes from a layer.
func (b *builder) chargeBudgetLike(v value, shape []int) error {
	if v.layer == nil {
		return chargeBudget(&b.constantBudget, shape...)
	}
	if slices.Contains(shape, 0) {
		return unsupported("an empty tensor")
	}
	return chargeBudget(&b.indexBudget, shape...)
}

func integers(shape []int, list ...int64) value {
	return value{present: true, shape: shape, batchAxis: noAxis, ints: list}
}

// viewOf returns a value that presents the output of layer l in the given shape, without reordering
// its elements. `rows` is the index of the batch axis.
func (b *builder) viewOf(l *layer, shape []int, rows int) (value, error) {
	v := value{present: true, shape: shape, batchAxis: rows, float: true, layer: l}
	if err := b.chargeBudgetLike(v, shape); err != nil {
		return value{}, err
	}
	v.indices = make([]int32, size(shape))
	for i := range v.indices {
		v.indices[i] = int32(i)
	}
	return v, nil
}

// A stridedWalk selects and orders elements of a tensor, as a slice or a transpose does. It has one
// list of offsets for each axis of the result. For example, element (i, j) of the result is the
// source element at offset w[0][i] + w[1][j].
type stridedWalk [][]int

// walkOf returns a stridedWalk that visits every element of the shape in row-major order.
func walkOf(shape []int) stridedWalk {
	w, stride := make(stridedWalk, len(shape)), 1
	for axis, length := range slices.Backward(shape) {
		w[axis] = make([]int, length)
		for i := range length {
			w[axis][i] = i * stride
		}
		stride *= length
	}
	return w
}

// walkThrough returns a stridedWalk that visits every element of v in row-major order. Its lists of
// offsets can be long, so they count towards the import's memory limit.
func (b *builder) walkThrough(v value) (stridedWalk, error) {
	steps := 0
	for _, length := range v.shape {
		steps += length
	}
	if err := b.chargeBudgetLike(v, []int{max(steps, 1)}); err != nil {
		return nil, err
	}
	return walkOf(v.shape), nil
}

// take returns the elements of v that w selects, in the order that w specifies.
func (b *builder) take(v value, w stridedWalk) (value, error) {
	v.shape = make([]int, len(w))
	for axis := range w {
		v.shape[axis] = len(w[axis])
	}
	if err := b.chargeBudgetLike(v, v.shape); err != nil {
		return value{}, err
	}
	n := size(v.shape)
	v.floats, v.ints, v.indices = taken(v.floats, w, n), taken(v.ints, w, n), taken(v.indices, w, n)
	return v, nil
}

func taken[T any](from []T, w stridedWalk, n int) []T {
	if len(from) == 0 || n == 0 {
		return nil
	}
	return appendWalk(make([]T, 0, n), from, w)
}

func appendWalk[T any](to, from []T, w stridedWalk) []T {
	switch len(w) {
	case 0:
		return append(to, from[0])
	case 1:
		for _, offset := range w[0] {
			to = append(to, from[offset])
		}
	default:
		for _, offset := range w[0] {
			to = appendWalk(to, from[offset:], w[1:])
		}
	}
	return to
}

// transposed returns v with its axes permuted. order must be a permutation of the axes.
func (b *builder) transposed(v value, order ...int) (value, error) {
	old, err := b.walkThrough(v)
	if err != nil {
		return value{}, err
	}
	w := make(stridedWalk, len(order))
	for i, axis := range order {
		w[i] = old[axis]
	}
	v.batchAxis = slices.Index(order, v.batchAxis)
	return b.take(v, w)
}

// moveAxis returns v with one axis moved from one position to another.
func (b *builder) moveAxis(v value, from, to int) (value, error) {
	if from == to {
		return v, nil
	}
	others := slices.Delete(indexRange(len(v.shape)), from, from+1)
	return b.transposed(v, slices.Insert(others, to, from)...)
}

func indexRange(n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = i
	}
	return list
}

// axisOf validates an axis of a tensor with the given rank, and returns it as a non-negative index.
// A negative axis counts from the end.
func axisOf(axis int64, rank int) (int, error) {
	if axis < -int64(rank) || axis >= int64(rank) {
		return 0, malformed("axis %d is out of range for %d axes", axis, rank)
	}
	return (int(axis) + rank) % rank, nil
}

// axesOf validates a list of distinct axes of a tensor with the given rank, and returns them as
// non-negative indices.
func axesOf(list []int64, rank int) (axes []int, err error) {
	for _, a := range list {
		axis, err := axisOf(a, rank)
		if err != nil {
			return nil, err
		}
		if slices.Contains(axes, axis) {
			return nil, malformed("axis %d is listed twice", axis)
		}
		axes = append(axes, axis)
	}
	return axes, nil
}

// floatInput returns input i, which must be computed from the graph's inputs and consist of floats.
func (c *call) floatInput(i int) (value, error) {
	if v := c.args[i]; v.layer != nil && v.float {
		return v, nil
	}
	return value{}, unsupported("a constant or integer tensor as input %d", i+1)
}

// constantInput returns input i, which must be a constant float tensor of the given rank.
func (c *call) constantInput(i, rank int) (value, error) {
	v := c.args[i]
	if v.layer != nil || !v.float || v.batchAxis != noAxis {
		return value{}, unsupported("a computed value instead of constant weights as input %d", i+1)
	}
	if len(v.shape) != rank || len(v.floats) == 0 {
		return value{}, unsupported("the shape %v for input %d", v.shape, i+1)
	}
	return v, chargeBudget(&c.constantBudget, v.shape...)
}

// constantVector returns a copy of input i, which must be a constant vector of n floats. It returns
// zeros if the input is omitted.
func (c *call) constantVector(i, n int) ([]float32, error) {
	if !c.args[i].present {
		return make([]float32, n), nil
	}
	v, err := c.constantInput(i, 1)
	if err == nil && len(v.floats) != n {
		err = malformed("input %d has %d values instead of %d", i+1, len(v.floats), n)
	}
	return slices.Clone(v.floats), err
}

// intsInput returns the integers in input i. If the input is omitted, it returns the named
// attribute, which older opsets use instead.
func (c *call) intsInput(i int, attribute string) ([]int64, error) {
	v := c.args[i]
	if !v.present {
		return c.Ints(attribute), nil
	}
	if v.layer != nil || v.float || v.batchAxis != noAxis || len(v.shape) > 1 {
		return nil, unsupported("a value for input %d that is not a constant list of integers", i+1)
	}
	return v.ints, chargeBudget(&c.constantBudget, len(v.ints))
}

var errAcrossBatch = unsupported("an operation along the batch axis")
