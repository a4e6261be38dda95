package importer

import (
	"math"
	"strings"

	"choir.example/model/internal/nn"
)

// activate returns the operator for one of choir's activations.
func activate(name string) func(c *call) (value, error) {
	return func(c *call) (value, error) {
		x, err := c.numbers(0)
		if err != nil {
			return value{}, err
		}
		return c.activated(x, name)
	}
}

func (b *builder) activated(x value, name string) (value, error) {
	x, err := b.whole(x)
	if err != nil {
		return value{}, err
	}
	return x.on(nn.LayerSpec{Kind: "activation", Activation: name}), nil
}

// near reports whether an attribute is a number, but for the rounding to float32 or to six digits.
func near(have float32, want float64) bool { return math.Abs(float64(have)/want-1) < 3e-6 }

func hardSigmoid(c *call) (value, error) {
	if alpha, beta := c.Float("alpha", .2), c.Float("beta", .5); !near(alpha, 1./6) || beta != .5 {
		return value{}, unsupported("alpha %g with beta %g, rather than 1/6 with 0.5,", alpha, beta)
	}
	return activate("hardsigmoid")(c)
}

func leakyReLU(c *call) (value, error) {
	if alpha := c.Float("alpha", .01); !near(alpha, nn.LeakySlope) {
		return value{}, unsupported("the slope %g, rather than %g,", alpha, nn.LeakySlope)
	}
	return activate("leaky-relu")(c)
}

func clip(c *call) (value, error) {
	bounds := []float32{c.Float("min", -math.MaxFloat32), c.Float("max", math.MaxFloat32)}
	for i, v := range c.args[1:] {
		if v.known && len(v.floats) != 1 {
			return value{}, unsupported("a bound that is no constant float")
		} else if v.known {
			bounds[i] = v.floats[0]
		}
	}
	switch {
	case bounds[0] == 0 && bounds[1] == 6:
		return activate("relu6")(c)
	case bounds[0] == 0 && bounds[1] >= math.MaxFloat32:
		return activate("relu")(c)
	}
	return value{}, unsupported("clipping to %v, rather than from 0 to 6 or from 0 up,", bounds)
}

// softmax adds a layer that choir does not have. finish removes it, or network refuses it.
func softmax(c *call) (value, error) {
	x, err := c.numbers(0)
	if err != nil {
		return value{}, err
	}
	old, absent := c.graph.Opsets[""] < 13, int64(-1) // the old one spans all axes from its own on
	if old {
		absent = 1
	}
	axis, err := axisOf(c.Int("axis", absent), len(x.shape))
	if err != nil {
		return value{}, err
	}
	if axis == x.rows || old && axis < x.rows {
		return value{}, errAcrossRows
	}
	if x.shape[axis] != len(x.places) {
		return value{}, unsupported("a softmax over a part of the outputs")
	}
	if x, err = c.whole(x); err != nil {
		return value{}, err
	}
	return x.on(nn.LayerSpec{Kind: strings.ToLower(c.Op)}), nil
}

func (l *layer) isSoftmax() bool { return l.Kind == "softmax" || l.Kind == "logsoftmax" }

func dropout(c *call) (value, error) {
	if mode := c.args[2]; mode.known && (len(mode.ints) != 1 || mode.ints[0] != 0) {
		return value{}, errTraining
	}
	return c.args[0], nil
}
