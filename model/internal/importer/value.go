package importer

import (
	"errors"
	"slices"
)

// A value is a tensor of the graph, for one row: a constant, or a view of a layer's output. A view
// says for each element where it lies in that output, so operators that only move elements need no
// layer. Values share their slices, and never change them.
type value struct {
	present   bool  // false for an input that is left out
	shape     []int // the axis of rows has length 1
	batchAxis int   // the axis of rows, or noAxis: always so in a graph that takes exactly one row
	float     bool  // or else its elements are integers or booleans

	floats []float32 // of a constant
	ints   []int64

	layer   *layer // of a view
	indices []int32

	sequence []value // of a sequence of tensors, which has nothing else
}

const (
	noAxis  = -1
	maxRank = 16
	// dynamicBatch stands for the number of rows in shapes that the graph computes.
	dynamicBatch int64 = -1<<62 + 1
)

// size returns the number of elements of a shape that spend has accepted.
func size(shape []int) int {
	n := 1
	for _, length := range shape {
		n *= length
	}
	return n
}

// chargeBudget takes the elements of a shape from room, before they are allocated.
func chargeBudget(room *int, shape ...int) error {
	n := int64(1)
	for _, length := range shape {
		if length < 0 || len(shape) > maxRank {
			return malformed("a tensor has the shape %v", shape[:min(len(shape), maxRank)])
		}
		if n *= int64(max(length, 1)); length > *room || n > int64(*room) {
			return errors.New("the graph computes too many values; " +
				"export a smaller model, with its constants folded")
		}
	}
	*room -= int(n)
	return nil
}

// chargeBudgetLike is chargeBudget for a new value of the same sort as v.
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

// viewOf returns a layer's output, in its order, as a value of a shape.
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

// A stridedWalk goes through the elements of a value. For each axis of the result, it has the
// offsets of that axis' steps.
type stridedWalk [][]int

// walkOf returns the walk that leaves a value of this shape as it is.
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

// walkThrough is walkOf for a value. It charges for the axes, which can be long.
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

// take returns the elements of v along a walk.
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

// transposed returns v with its axes in another order, which must be a permutation.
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

// moveAxis returns v with one axis at another position.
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

// axisOf checks an axis among rank axes. Negative ones count from the end.
func axisOf(axis int64, rank int) (int, error) {
	if axis < -int64(rank) || axis >= int64(rank) {
		return 0, malformed("axis %d of %d", axis, rank)
	}
	return (int(axis) + rank) % rank, nil
}

// axesOf checks a list of different axes.
func axesOf(list []int64, rank int) (axes []int, err error) {
	for _, a := range list {
		axis, err := axisOf(a, rank)
		if err != nil {
			return nil, err
		}
		if slices.Contains(axes, axis) {
			return nil, malformed("axis %d is named twice", axis)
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
	return value{}, unsupported("a constant or integers as input %d", i+1)
}

// constantInput returns input i, which must be a constant of floats with so many axes.
func (c *call) constantInput(i, rank int) (value, error) {
	v := c.args[i]
	if v.layer != nil || !v.float || v.batchAxis != noAxis {
		return value{}, unsupported("a computed value as input %d, in place of weights,", i+1)
	}
	if len(v.shape) != rank || len(v.floats) == 0 {
		return value{}, unsupported("the shape %v of input %d", v.shape, i+1)
	}
	return v, chargeBudget(&c.constantBudget, v.shape...)
}

// constantVector returns a copy of input i, which must be a constant of n floats; zeros if it is
// left out.
func (c *call) constantVector(i, n int) ([]float32, error) {
	if !c.args[i].present {
		return make([]float32, n), nil
	}
	v, err := c.constantInput(i, 1)
	if err == nil && len(v.floats) != n {
		err = malformed("input %d has %d values, want %d", i+1, len(v.floats), n)
	}
	return slices.Clone(v.floats), err
}

// intsInput returns the integers of input i; if it is left out, those of the attribute that older
// opsets have for it.
func (c *call) intsInput(i int, attribute string) ([]int64, error) {
	v := c.args[i]
	if !v.present {
		return c.Ints(attribute), nil
	}
	if v.layer != nil || v.float || v.batchAxis != noAxis || len(v.shape) > 1 {
		return nil, unsupported("input %d, which is no constant list of integers,", i+1)
	}
	return v.ints, chargeBudget(&c.constantBudget, len(v.ints))
}

var errAcrossBatch = unsupported("an operation across rows")
