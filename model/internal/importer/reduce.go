package importer

import (
	"math"
	"slices"

	"choir.example/model/internal/nn"
)

// reduction returns an operator such as ReduceSum. The operator calls the given function to reduce
// the selected axes to length 1, and then removes these axes unless the keepdims attribute is set.
func reduction(reduce func(f *formula, x value, axes []int) value) operator {
	all := attributes{"axes": intsAttr, "keepdims": boolAttr, "noop_with_empty_axes": falseAttr}
	return operator{1, 2, all, formulaOp(func(f *formula, c *call) value {
		x := c.args[0]
		list, err := c.intsInput(1, "axes")
		if err != nil {
			return f.fail(err)
		}
		axes, err := axesOf(list, len(x.shape))
		if err != nil {
			return f.fail(err)
		}
		if axes == nil {
			axes = indexRange(len(x.shape))
		}
		if !x.float && (c.Op == "ReduceMean" || c.Op == "ReduceL2") {
			return f.fail(unsupported("computing a mean or L2 norm on an integer tensor (the result would " +
				"be rounded)"))
		}
		y := reduce(f, x, axes).withTypeOf(x)
		if f.err == nil && c.Int("keepdims", 1) == 0 {
			y = y.squeezeAxes(axes)
		}
		return y
	})}
}

// reductionMatrix prepares x for a reduction, such as a sum, over the given axes. It returns a
// matrix in which each row holds the values that are reduced to one element. It also returns the
// shape of the reduction's result.
func (f *formula) reductionMatrix(x value, axes []int) (matrix value, shape []int) {
	x = f.asView(x)
	return f.try(func() (value, error) {
		if slices.Contains(axes, x.batchAxis) {
			return value{}, errAcrossBatch
		}
		shape = slices.Clone(x.shape)
		for _, axis := range axes {
			shape[axis] = 1
		}
		kept := slices.DeleteFunc(indexRange(len(shape)),
			func(i int) bool { return slices.Contains(axes, i) })
		m, err := f.transposed(x, append(kept, slices.Sorted(slices.Values(axes))...)...)
		m.shape, m.batchAxis = []int{size(shape), len(x.indices) / size(shape)}, noAxis
		return m, err
	}), shape
}

func (f *formula) sum(x value, axes []int) value {
	m, shape := f.reductionMatrix(x, axes)
	return f.try(func() (value, error) {
		from := m.shape
		if m.layer.channels() == m.shape[1] && size(m.layer.shape) == len(m.indices) {
			from = m.layer.shape
		}
		l := newLayer(nn.LayerSpec{Kind: "sum"}, []int{1}, m.layer.arranged(m.indices, from))
		if len(from) > 1 {
			l.shape = l.from[0].positions()
		}
		return f.viewOf(l, shape, x.batchAxis)
	})
}

// mean computes the mean of x over the given axes. If these are the spatial axes of an image or the
// time axis of a sequence, it uses a global pooling layer. Otherwise it divides the sum by the
// number of elements.
func (f *formula) mean(x value, axes []int) value {
	x = f.asView(x)
	if f.err != nil {
		return x
	}
	if y, err := f.pooled(x, axes); err == nil {
		return y
	}
	y := f.sum(x, axes)
	return f.affine(y, float32(len(y.indices))/float32(len(x.indices)), 0)
}

func (f *formula) sumOfSquares(x value, axes []int) value { return f.sum(f.mul(x, x), axes) }
func (f *formula) l1Norm(x value, axes []int) value       { return f.sum(f.abs(x), axes) }

func (f *formula) l2Norm(x value, axes []int) value {
	return f.apply("sqrt", f.sumOfSquares(x, axes))
}

// reduceMax computes the maximum of x over the given axes. It splits the values into two halves and
// takes their elementwise maximum, and repeats this until one value remains.
func (f *formula) reduceMax(x value, axes []int) value {
	m, shape := f.reductionMatrix(x, axes)
	for f.err == nil && m.shape[1] > 1 {
		n := m.shape[1]
		part := func(indices []int) value {
			return f.try(func() (value, error) { return f.takeAlongAxis(m, 1, indices) })
		}
		m = f.max(part(indexRange(n)[:(n+1)/2]), part(indexRange(n)[n/2:]))
	}
	m.shape, m.batchAxis = shape, x.batchAxis
	return m
}

func (f *formula) reduceMin(x value, axes []int) value { return f.neg(f.reduceMax(f.neg(x), axes)) }

// softmax builds a softmax from simple layers, so that it can be used in the middle of a network,
// for example in a gating layer. It subtracts the maximum first to avoid overflow.
func (f *formula) softmax(x value, axes []int, logarithm bool) value {
	x = f.sub(x, f.reduceMax(x, axes))
	e := f.apply("exp", x)
	if logarithm {
		return f.setBounds(f.sub(x, f.apply("log", f.sum(e, axes))), math.Inf(-1), 0)
	}
	return f.setBounds(f.div(e, f.sum(e, axes)), 0, 1)
}
