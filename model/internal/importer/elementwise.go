package importer

import (
	"math"
	"slices"
)

// unaryFloatOp wraps a function so that it can import an ONNX operator with a float input. The
// wrapper checks that the operator's first input is a float tensor, and passes that input to the
// function as x.
func unaryFloatOp(build func(f *formula, c *call, x value) value) func(c *call) ([]value, error) {
	return formulaOp(func(f *formula, c *call) value {
		x := c.args[0]
		if !x.float {
			return f.fail(unsupported("an integer tensor as the first input"))
		}
		return build(f, c, x)
	})
}

// activationOp returns an operator implementation that applies the named choir activation function.
// If the input is a constant, the given Go function computes the result at import time instead.
func activationOp(name string, compute func(float64) float64) func(c *call) ([]value, error) {
	return unaryFloatOp(func(f *formula, _ *call, x value) value {
		if x.layer == nil {
			return f.try(func() (value, error) { return f.mappedConstant(x, compute) })
		}
		// Exp applied to a log-softmax gives a softmax, and Log applied to a softmax gives a
		// log-softmax. Merge such a pair of operators into one layer. If that layer is the
		// network's last, builder.finish can then recognise and remove it.
		other := map[[2]string]string{{"exp", "logsoftmax"}: "softmax", {"log", "softmax"}: "logsoftmax"}
		if kind := other[[2]string{name, x.layer.Kind}]; kind != "" {
			turned := *x.layer
			turned.Kind, x.layer = kind, &turned
			return x
		}
		return f.apply(name, x)
	})
}

func (b *builder) mappedConstant(v value, compute func(float64) float64) (value, error) {
	if err := b.chargeBudgetLike(v, v.shape); err != nil {
		return value{}, err
	}
	v.floats = slices.Clone(v.floats)
	for i, x := range v.floats {
		v.floats[i] = float32(compute(float64(x)))
	}
	return v, nil
}

// withTypeOf returns v with the element type (float or integer) of input.
func (v value) withTypeOf(input value) value {
	v.float = input.float
	return v
}

func negate(f *formula, c *call) value   { return f.neg(c.args[0]).withTypeOf(c.args[0]) }
func absolute(f *formula, c *call) value { return f.abs(c.args[0]).withTypeOf(c.args[0]) }

func softplus(f *formula, _ *call, x value) value { return f.neg(f.apply("log-sigmoid", f.neg(x))) }

// elu imports Elu and Selu.
func elu(f *formula, c *call, x value) value {
	alpha, gamma := c.Float("alpha", 1), float32(1)
	if c.Op == "Selu" {
		alpha, gamma = c.Float("alpha", 1.67326319), c.Float("gamma", 1.05070102)
	}
	return f.affine(f.where(x, x, f.affine(f.apply("exp", x), alpha, -alpha)), gamma, 0)
}

func parametricReLU(f *formula, c *call, x value) value {
	return f.where(x, x, f.mul(x, c.args[1]))
}

// power imports the ONNX operator Pow. It supports integer and half-integer exponents, which it
// computes with multiplications and a square root.
func power(f *formula, c *call, x value) value {
	const limit = 8
	exponent := f.asFloats(c.args[1])
	if !exponent.isScalar(x) {
		return f.fail(unsupported("an exponent that is not a scalar constant"))
	}
	e := float64(exponent.floats[0])
	if x.layer == nil {
		return f.try(func() (value, error) {
			return f.mappedConstant(x, func(x float64) float64 { return math.Pow(x, e) })
		})
	}
	n := math.Abs(e)
	if n != math.Trunc(n) {
		x, n = f.apply("sqrt", x), 2*n
	}
	if n != math.Trunc(n) || n < 1 || n > limit {
		return f.fail(unsupported("the exponent %g", exponent.floats[0]))
	}
	y := x
	for range int(n) - 1 {
		y = f.mul(y, x)
	}
	if e < 0 {
		return f.apply("reciprocal", y)
	}
	return y
}

// variadicOp returns the implementation of an operator that accepts any number of inputs, such as
// Sum or Max. It combines the inputs two at a time, from left to right.
func variadicOp(combine func(f *formula, a, b value) value) func(c *call) ([]value, error) {
	return formulaOp(func(f *formula, c *call) value {
		y := c.args[0]
		for _, x := range c.args[1:] {
			if x.layer == nil && y.layer == nil && c.Op != "Sum" {
				y = f.try(func() (value, error) {
					return foldConstants(&call{c.builder, c.Node, []value{y, x}})
				})
			} else {
				y = combine(f, y, x).withTypeOf(x)
			}
		}
		return y
	})
}

// compare imports Equal, Greater, Less, GreaterOrEqual and LessOrEqual by testing the difference of
// the operands. This is exact: a floating-point difference has the correct sign, and is zero only
// if the operands are equal.
func compare(f *formula, c *call) value {
	a, b := c.args[0], c.args[1]
	if a.layer == nil && b.layer == nil {
		return f.try(func() (value, error) { return foldConstants(c) })
	}
	if f.roundsInputs(a) || f.roundsInputs(b) {
		return f.fail(unsupported("comparing a quotient or other value computed from the inputs (choir " +
			"may round it differently)"))
	}
	if c.Op == "Less" || c.Op == "GreaterOrEqual" {
		a, b = b, a
	}
	if c.Op == "Equal" {
		return f.mask(f.abs(f.sub(a, b)), 0, 1)
	}
	if c.Op == "Greater" || c.Op == "Less" {
		return f.mask(f.sub(a, b), 1, 0)
	}
	return f.mask(f.sub(a, b), 0, 1)
}

// mask returns a boolean tensor whose elements are `above` where x > 0, and `otherwise` elsewhere.
// Both arguments must be 0 or 1.
func (f *formula) mask(x value, above, otherwise float32) value {
	y := f.where(x, scalar(above), scalar(otherwise))
	if f.err == nil {
		y.float, y.layer.mask = false, true
	}
	return y
}

// roundsInputs reports whether choir and the ONNX graph may round differently when they compute v
// from the model's inputs. This matters if v is compared with a threshold, because raw inputs often
// equal a threshold exactly. Weighted sums rarely equal a threshold, so the result is false if v
// depends on a weight matrix.
func (f *formula) roundsInputs(v value) (rounds bool) {
	if v.layer == nil || f.err != nil {
		return false
	}
	layers, _ := topologicalOrder(v.layer)
	for _, l := range layers {
		if f.err = chargeBudget(&f.indexBudget, 64+l.channels()); f.err != nil {
			return false
		}
		if l.tensors != nil && l.Kind != "scale" {
			return false
		}
		rounds = rounds || l.Activation != "" && l.Activation != "relu" || l.Kind == "globalpool" ||
			l.Kind == "scale" && slices.ContainsFunc(l.tensors[0], isInexactFactor)
	}
	return rounds
}

func isInexactFactor(x float32) bool {
	fraction, _ := math.Frexp(float64(x))
	return !isWholeNumber(x) && math.Abs(fraction) != .5
}

func isWholeNumber(x float32) bool { return float64(x) == math.Trunc(float64(x)) }

func not(f *formula, c *call) value {
	x := c.args[0]
	if x.layer == nil {
		return f.try(func() (value, error) {
			return foldConstants(&call{c.builder, c.Node, []value{x, integers(nil, 0)}})
		})
	}
	y := f.affine(x, -1, 1)
	if f.err == nil {
		y.float, y.layer.mask = false, true
	}
	return y
}

func whereOp(f *formula, c *call) value {
	if !slices.ContainsFunc(c.args, func(v value) bool { return v.layer != nil }) {
		return f.try(func() (value, error) { return where(c) })
	}
	return f.where(c.args[0], c.args[1], c.args[2]).withTypeOf(c.args[1])
}
