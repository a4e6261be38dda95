package importer

import (
	"errors"
	"slices"
)

// A value is a tensor of the graph, for one row: a constant, or a view of a layer's output. A view
// says for each element where it lies in that output, so operators that only move elements need no
// layer. Values share their slices, and never change them.
type value struct {
	known bool  // false for an input that is left out
	shape []int // the axis of rows has length 1
	rows  int   // the axis of rows, or noAxis: always so in a graph that takes exactly one row
	float bool  // or else its elements are integers or booleans

	floats []float32 // of a constant
	ints   []int64

	layer  *layer // of a view
	places []int32

	parts []value // of a sequence of tensors, which has nothing else
}

const (
	noAxis  = -1
	maxRank = 16
	// anyRows stands for the number of rows in shapes that the graph computes.
	anyRows int64 = -1<<62 + 1
)

// size returns the number of elements of a shape that spend has accepted.
func size(shape []int) int {
	n := 1
	for _, length := range shape {
		n *= length
	}
	return n
}

// spend takes the elements of a shape from room, before they are allocated.
func spend(room *int, shape ...int) error {
	n := int64(1)
	for _, length := range shape {
		if length < 0 || len(shape) > maxRank {
			return damaged("a tensor has the shape %v", shape[:min(len(shape), maxRank)])
		}
		if n *= int64(max(length, 1)); length > *room || n > int64(*room) {
			return errors.New("the graph computes too many values; " +
				"export a smaller model, with its constants folded")
		}
	}
	*room -= int(n)
	return nil
}

// spendLike is spend for a new value of the same sort as v.
func (b *builder) spendLike(v value, shape []int) error {
	if v.layer == nil {
		return spend(&b.constantRoom, shape...)
	}
	if slices.Contains(shape, 0) {
		return unsupported("an empty tensor")
	}
	return spend(&b.placeRoom, shape...)
}

func integers(shape []int, list ...int64) value {
	return value{known: true, shape: shape, rows: noAxis, ints: list}
}

// viewOf returns a layer's output, in its order, as a value of a shape.
func (b *builder) viewOf(l *layer, shape []int, rows int) (value, error) {
	v := value{known: true, shape: shape, rows: rows, float: true, layer: l}
	if err := b.spendLike(v, shape); err != nil {
		return value{}, err
	}
	v.places = make([]int32, size(shape))
	for i := range v.places {
		v.places[i] = int32(i)
	}
	return v, nil
}

// A walk goes through the elements of a value. For each axis of the result, it has the offsets of
// that axis' steps.
type walk [][]int

// walkOf returns the walk that leaves a value of this shape as it is.
func walkOf(shape []int) walk {
	w, stride := make(walk, len(shape)), 1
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
func (b *builder) walkThrough(v value) (walk, error) {
	steps := 0
	for _, length := range v.shape {
		steps += length
	}
	if err := b.spendLike(v, []int{max(steps, 1)}); err != nil {
		return nil, err
	}
	return walkOf(v.shape), nil
}

// take returns the elements of v along a walk.
func (b *builder) take(v value, w walk) (value, error) {
	v.shape = make([]int, len(w))
	for axis := range w {
		v.shape[axis] = len(w[axis])
	}
	if err := b.spendLike(v, v.shape); err != nil {
		return value{}, err
	}
	n := size(v.shape)
	v.floats, v.ints, v.places = taken(v.floats, w, n), taken(v.ints, w, n), taken(v.places, w, n)
	return v, nil
}

func taken[T any](from []T, w walk, n int) []T {
	if len(from) == 0 || n == 0 {
		return nil
	}
	return appendWalk(make([]T, 0, n), from, w)
}

func appendWalk[T any](to, from []T, w walk) []T {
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
	w := make(walk, len(order))
	for i, axis := range order {
		w[i] = old[axis]
	}
	v.rows = slices.Index(order, v.rows)
	return b.take(v, w)
}

// moved returns v with one axis at another position.
func (b *builder) moved(v value, from, to int) (value, error) {
	if from == to {
		return v, nil
	}
	others := slices.Delete(upTo(len(v.shape)), from, from+1)
	return b.transposed(v, slices.Insert(others, to, from)...)
}

func upTo(n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = i
	}
	return list
}

// axisOf checks an axis among rank axes. Negative ones count from the end.
func axisOf(axis int64, rank int) (int, error) {
	if axis < -int64(rank) || axis >= int64(rank) {
		return 0, damaged("axis %d of %d", axis, rank)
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
			return nil, damaged("axis %d is named twice", axis)
		}
		axes = append(axes, axis)
	}
	return axes, nil
}

// numbers returns input i, which must be computed from the graph's inputs and consist of floats.
func (c *call) numbers(i int) (value, error) {
	if v := c.args[i]; v.layer != nil && v.float {
		return v, nil
	}
	return value{}, unsupported("a constant or integers as input %d", i+1)
}

// weights returns input i, which must be a constant of floats with so many axes.
func (c *call) weights(i, rank int) (value, error) {
	v := c.args[i]
	if v.layer != nil || !v.float || v.rows != noAxis {
		return value{}, unsupported("a computed value as input %d, in place of weights,", i+1)
	}
	if len(v.shape) != rank || len(v.floats) == 0 {
		return value{}, unsupported("the shape %v of input %d", v.shape, i+1)
	}
	return v, spend(&c.constantRoom, v.shape...)
}

// vector returns a copy of input i, which must be a constant of n floats; zeros if it is left out.
func (c *call) vector(i, n int) ([]float32, error) {
	if !c.args[i].known {
		return make([]float32, n), nil
	}
	v, err := c.weights(i, 1)
	if err == nil && len(v.floats) != n {
		err = damaged("input %d has %d values, want %d", i+1, len(v.floats), n)
	}
	return slices.Clone(v.floats), err
}

// list returns the integers of input i; if it is left out, those of the attribute that older
// opsets have for it.
func (c *call) list(i int, attribute string) ([]int64, error) {
	v := c.args[i]
	if !v.known {
		return c.Ints(attribute), nil
	}
	if v.layer != nil || v.float || v.rows != noAxis || len(v.shape) > 1 {
		return nil, unsupported("input %d, which is no constant list of integers,", i+1)
	}
	return v.ints, spend(&c.constantRoom, len(v.ints))
}

var errAcrossRows = unsupported("an operation across rows")
