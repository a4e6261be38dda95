package importer

import (
	"cmp"
	"slices"

	"choir.example/model/internal/nn"
)

func gemm(c *call) (value, error) {
	x, w, err := c.product()
	if err == nil && len(x.shape) != 2 {
		err = malformed("the input has the shape %v, but must be a matrix", x.shape)
	}
	if err == nil && c.Int("transB", 0) == 1 {
		w, err = c.transposed(w, 1, 0)
	}
	if err != nil {
		return value{}, err
	}
	bias := make([]float32, w.shape[1])
	if given := c.args[2]; given.present {
		if given.layer != nil || !given.float {
			return value{}, unsupported("a non-constant bias")
		}
		if given, err = c.broadcast(given, []int{1, len(bias)}); err != nil {
			return value{}, err
		}
		bias = times(given.floats, c.Float("beta", 1))
	}
	w.floats = times(w.floats, c.Float("alpha", 1))
	return c.dense(x, w, bias)
}

func matMul(c *call) (value, error) {
	a, b := c.args[0], c.args[1]
	switch {
	case a.layer == nil && b.layer == nil:
		return c.productOfZeros()
	// The weights are a vector. Treat them as a matrix with one column.
	case b.layer == nil && len(b.shape) == 1:
		c.args[1].shape = []int{b.shape[0], 1}
		y, err := matMul(c)
		return y.squeezeAxes([]int{len(y.shape) - 1}), err
	case b.layer != nil || len(b.shape) > 2:
		f := &formula{builder: c.builder}
		y := f.matrixProduct(a, b).withTypeOf(a)
		return y, f.err
	}
	x, w, err := c.product()
	if err != nil {
		return value{}, err
	}
	return c.dense(x, w, make([]float32, w.shape[1]))
}

// productOfZeros evaluates the product of an all-zero constant and a weight matrix at import time.
// An unrolled recurrent layer contains such a product, because its initial state is zero.
func (c *call) productOfZeros() (value, error) {
	w, err := c.constantInput(1, 2)
	if err != nil {
		return value{}, err
	}
	x, last := c.args[0], len(c.args[0].shape)-1
	if zero, err := c.isZero(x); !zero || last < 0 || x.batchAxis == last || x.shape[last] != w.shape[0] {
		return value{}, cmp.Or(err, unsupported("a product of constants"))
	}
	x.shape = slices.Concat(x.shape[:last], w.shape[1:])
	if err := c.chargeBudgetLike(x, x.shape); err != nil {
		return value{}, err
	}
	x.floats = make([]float32, size(x.shape))
	return x, nil
}

// product returns the operands of a matrix product: the computed input x and the constant weights
// w.
func (c *call) product() (x, w value, err error) {
	if x, err = c.floatInput(0); err == nil {
		w, err = c.constantInput(1, 2)
	}
	return x, w, err
}

func times(list []float32, factor float32) []float32 {
	product := make([]float32, len(list))
	for i, x := range list {
		product[i] = x * factor
	}
	return product
}

// dense returns x·w + bias over the last axis of x, where w is inputs × outputs. The new layer
// retains bias without copying it.
func (c *call) dense(x, w value, bias []float32) (value, error) {
	last, inputs, units := len(x.shape)-1, w.shape[0], w.shape[1]
	if last < 0 || x.shape[last] != inputs {
		return value{}, malformed("the shapes %v and %v cannot be multiplied", x.shape, w.shape)
	}
	if x.batchAxis == last {
		return value{}, errAcrossBatch
	}
	var err error
	if len(x.indices) == inputs {
		if x, err = c.makeBijective(x); err == nil {
			x.layer = x.layer.flattened()
		}
	} else if len(x.layer.shape) == 1 && x.layer.Kind == "concat" && last > 0 && x.shape[0] > 1 {
		return c.denseByStep(x, w, bias)
	} else {
		x, err = c.asChannels(x, last)
	}
	if err != nil {
		return value{}, err
	}
	// Reorder the weights, because the graph flattens an image channel by channel and choir
	// flattens it pixel by pixel.
	weights := make([]float32, len(w.floats))
	for i, place := range x.indices[:inputs] {
		copy(weights[int(place)*units:], w.floats[i*units:][:units])
	}
	l := newLayer(nn.LayerSpec{Name: c.module(), Kind: "dense", Units: units},
		x.layer.withChannels(units), x.layer)
	l.tensors = [][]float32{weights, bias}
	return c.viewOf(l, slices.Concat(x.shape[:last], []int{units}), x.batchAxis)
}

// denseByStep imports x·w + bias, where x holds the time steps of an unrolled recurrent layer. No
// layer kind can stack these steps into one tensor, so each step gets its own dense layer.
func (c *call) denseByStep(x, w value, bias []float32) (value, error) {
	steps := make([]value, x.shape[0])
	for i := range steps {
		step, err := c.takeAlongAxis(x, 0, []int{i})
		if err == nil {
			err = c.chargeBudgetLike(w, w.shape)
		}
		if err == nil {
			steps[i], err = c.dense(step, w, slices.Clone(bias))
		}
		if err != nil {
			return value{}, err
		}
	}
	return c.concatValues(steps, 0)
}
