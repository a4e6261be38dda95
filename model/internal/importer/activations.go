package importer

import (
	"math"
	"slices"
	"strings"

	"choir.example/model/internal/nn"
)

// activate returns an operator implementation that applies the named choir activation function.
func activate(name string) func(c *call) (value, error) {
	return func(c *call) (value, error) {
		x, err := c.floatInput(0)
		if err != nil {
			return value{}, err
		}
		return c.activated(x, name)
	}
}

func (b *builder) activated(x value, name string) (value, error) {
	x, err := b.makeBijective(x)
	if err != nil {
		return value{}, err
	}
	return x.viewOn(nn.LayerSpec{Kind: "activation", Activation: name}), nil
}

// almostEqual reports whether an attribute has the wanted value, allowing for rounding to float32
// or to six digits.
func almostEqual(have float32, want float64) bool { return math.Abs(float64(have)/want-1) < 3e-6 }

func hardSigmoid(f *formula, c *call, x value) value {
	if alpha, beta := c.Float("alpha", .2), c.Float("beta", .5); !almostEqual(alpha, 1./6) || beta != .5 {
		x = f.affine(x, 6*alpha, 6*beta-3)
	}
	return f.apply("hardsigmoid", x)
}

func leakyReLU(f *formula, c *call, x value) value {
	if alpha := c.Float("alpha", .01); !almostEqual(alpha, nn.LeakySlope) {
		return f.where(x, x, f.affine(x, alpha, 0))
	}
	return f.apply("leaky-relu", x)
}

func gelu(f *formula, c *call, x value) value {
	if c.Text("approximate", "none") == "none" {
		return f.apply("gelu", x)
	}
	const root = math.Sqrt2 / math.SqrtPi
	inner := f.mul(x, f.affine(f.mul(x, x), .044715*root, root))
	return f.mul(x, f.affine(f.apply("tanh", inner), .5, .5))
}

func clip(f *formula, c *call) value {
	bounds := []value{scalar(c.Float("min", -math.MaxFloat32)),
		scalar(c.Float("max", math.MaxFloat32))}
	for i, v := range c.args[1:] {
		if v.present {
			bounds[i] = f.asFloats(v)
		}
		if len(bounds[i].floats) != 1 {
			return f.fail(unsupported("a non-constant bound"))
		}
	}
	x, low, high := c.args[0], bounds[0].floats[0], bounds[1].floats[0]
	switch {
	case low == 0 && high == 6:
		return f.apply("relu6", x).withTypeOf(x)
	case low == 0:
		x = f.apply("relu", x)
	case low > -math.MaxFloat32:
		x = f.max(x, scalar(low))
	}
	if high < math.MaxFloat32 {
		x = f.min(x, scalar(high))
	}
	return x.withTypeOf(c.args[0])
}

// softmax imports Softmax and LogSoftmax. An operator that normalises all values of an example
// becomes a temporary placeholder layer, which package nn cannot run. At the end of the import,
// builder.finish removes the placeholder or replaces it with supported layers.
func softmax(f *formula, c *call, x value) value {
	// Before ONNX opset 13, softmax normalises over the given axis and all later axes.
	old, absent := c.graph.Opsets[""] < 13, int64(-1)
	if old {
		absent = 1
	}
	axis, err := axisOf(c.Int("axis", absent), len(x.shape))
	if err != nil {
		return f.fail(err)
	}
	axes := []int{axis}
	if old {
		axes = indexRange(len(x.shape))[axis:]
	}
	if slices.Contains(axes, x.batchAxis) {
		return f.fail(errAcrossBatch)
	}
	if x.shape[axis] != len(x.indices) {
		return f.softmax(x, axes, c.Op == "LogSoftmax")
	}
	x = f.materialise(x)
	if f.err != nil {
		return x
	}
	return x.viewOn(nn.LayerSpec{Kind: strings.ToLower(c.Op)})
}

// composeSoftmaxes replaces each temporary softmax layer with an equivalent sequence of layers that
// package nn supports. It is given the network's output layer.
func (b *builder) composeSoftmaxes(last *layer) error {
	layers, _ := topologicalOrder(last)
	f := &formula{builder: b}
	for _, l := range layers {
		if l.isSoftmax() {
			x := f.try(func() (value, error) { return b.viewOf(l.from[0], []int{size(l.shape)}, noAxis) })
			y := f.softmax(x, []int{0}, l.Kind == "logsoftmax")
			if f.err == nil {
				*l = *y.layer.arranged(y.indices, l.shape)
			}
		}
	}
	return f.err
}

func (l *layer) isSoftmax() bool { return l.Kind == "softmax" || l.Kind == "logsoftmax" }

func dropout(c *call) (value, error) {
	if mode := c.args[2]; mode.present && (len(mode.ints) != 1 || mode.ints[0] != 0) {
		return value{}, errTraining
	}
	return c.args[0], nil
}
