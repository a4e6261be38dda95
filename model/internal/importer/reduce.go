package importer

import (
	"math"
	"slices"

	"choir.example/model/internal/nn"
)

// reduction adapts an operator that reduces axes to the length 1.
func reduction(reduce func(f *formula, x value, axes []int) value) operator {
	all := attributes{"axes": ints, "keepdims": aFlag, "noop_with_empty_axes": off}
	return operator{1, 2, all, composed(func(f *formula, c *call) value {
		x := c.args[0]
		list, err := c.list(1, "axes")
		if err != nil {
			return f.fail(err)
		}
		axes, err := axesOf(list, len(x.shape))
		if err != nil {
			return f.fail(err)
		}
		if axes == nil {
			axes = upTo(len(x.shape))
		}
		if !x.float && (c.Op == "ReduceMean" || c.Op == "ReduceL2") {
			return f.fail(unsupported("rounding to integers"))
		}
		y := reduce(f, x, axes).like(x)
		if f.err == nil && c.Int("keepdims", 1) == 0 {
			y = y.without(axes)
		}
		return y
	})}
}

// terms returns x as a matrix with a row for each result, and the result's shape.
func (f *formula) terms(x value, axes []int) (matrix value, shape []int) {
	x = f.computed(x)
	return f.do(func() (value, error) {
		if slices.Contains(axes, x.rows) {
			return value{}, errAcrossRows
		}
		shape = slices.Clone(x.shape)
		for _, axis := range axes {
			shape[axis] = 1
		}
		kept := slices.DeleteFunc(upTo(len(shape)), func(i int) bool { return slices.Contains(axes, i) })
		m, err := f.transposed(x, append(kept, slices.Sorted(slices.Values(axes))...)...)
		m.shape, m.rows = []int{size(shape), len(x.places) / size(shape)}, noAxis
		return m, err
	}), shape
}

func (f *formula) sum(x value, axes []int) value {
	m, shape := f.terms(x, axes)
	return f.do(func() (value, error) {
		from := m.shape
		if m.layer.channels() == m.shape[1] && size(m.layer.shape) == len(m.places) {
			from = m.layer.shape
		}
		l := newLayer(nn.LayerSpec{Kind: "sum"}, []int{1}, m.layer.arranged(m.places, from))
		if len(from) > 1 {
			l.shape = l.from[0].positions()
		}
		return f.viewOf(l, shape, x.rows)
	})
}

// mean pools the positions of an image or a sequence, and otherwise divides a sum.
func (f *formula) mean(x value, axes []int) value {
	x = f.computed(x)
	if f.err != nil {
		return x
	}
	if y, err := f.pooled(x, axes); err == nil {
		return y
	}
	y := f.sum(x, axes)
	return f.affine(y, float32(len(y.places))/float32(len(x.places)), 0)
}

func (f *formula) sumOfSquares(x value, axes []int) value { return f.sum(f.mul(x, x), axes) }
func (f *formula) sumOfSizes(x value, axes []int) value   { return f.sum(f.abs(x), axes) }

func (f *formula) length(x value, axes []int) value {
	return f.apply("sqrt", f.sumOfSquares(x, axes))
}

// largest compares one half of the values with the other, until one is left.
func (f *formula) largest(x value, axes []int) value {
	m, shape := f.terms(x, axes)
	for f.err == nil && m.shape[1] > 1 {
		n := m.shape[1]
		part := func(indices []int) value {
			return f.do(func() (value, error) { return f.along(m, 1, indices) })
		}
		m = f.max(part(upTo(n)[:(n+1)/2]), part(upTo(n)[n/2:]))
	}
	m.shape, m.rows = shape, x.rows
	return m
}

func (f *formula) smallest(x value, axes []int) value { return f.neg(f.largest(f.neg(x), axes)) }

// softmax is that of a gate. It subtracts the largest value, so that nothing overflows.
func (f *formula) softmax(x value, axes []int, logarithm bool) value {
	x = f.sub(x, f.largest(x, axes))
	e := f.apply("exp", x)
	if logarithm {
		return f.within(f.sub(x, f.apply("log", f.sum(e, axes))), math.Inf(-1), 0)
	}
	return f.within(f.div(e, f.sum(e, axes)), 0, 1)
}
