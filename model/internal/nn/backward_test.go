package nn

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"choir.example/internal/testutil/tier"
)

// TestSparseConvBackward compares the backward pass with naive loops, for a batch of three images.
// The gradients of two images are mostly zero, and the gradient of the third is dense.
func TestSparseConvBackward(t *testing.T) {
	for _, l := range []LayerSpec{{Kernel: 3, Padding: 1}, {Kernel: 5, Padding: 2, Stride: 2}} {
		const examples, height, width, channels = 3, 5, 6, 32
		l.Filters = 17
		built, err := newConv(l, [][]int{{height, width, channels}})
		if err != nil {
			t.Fatal(err)
		}
		c := built.(*conv)
		size := c.rows * c.columns * c.filters
		x, dout, params := reals(examples*height*width*channels), reals(examples*size), reals(c.size())
		for i := range dout {
			if i/size != 1 && i%5 != 0 {
				dout[i] = 0
			}
		}
		wantGrad, wantIn := make([]float32, c.size()), make([]float32, len(x))
		for i, d := range dout {
			f, column, row := i%c.filters, i/c.filters%c.columns, i/c.filters/c.columns%c.rows
			wantGrad[c.weights()+f] += d
			for k := range c.patchSize() {
				px := column*c.stride + k/channels/c.kernel - c.padding
				py := row*c.stride + k/channels%c.kernel - c.padding
				if px >= 0 && px < width && py >= 0 && py < height {
					at := ((i/size*height+py)*width+px)*channels + k%channels
					wantGrad[k*c.filters+f] += d * x[at]
					wantIn[at] += d * params[k*c.filters+f]
				}
			}
		}
		nans := func(n int) []float32 { return slices.Repeat([]float32{nan32}, n) }
		p := pass{n: examples, params: params, in: [][]float32{x}, out: make([]float32, len(dout)),
			dout: dout, din: [][]float32{nans(len(x))}, accumulate: []bool{false}, grad: nans(c.size()),
			work: nans(c.work(examples))}
		c.backward(&p)
		expectScaled(t, "gradient", p.grad, wantGrad, 1)
		expectScaled(t, "gradient of the input", p.din[0], wantIn, 1)
		p.params, p.grad, p.rate, p.accumulate[0] = slices.Clone(params), nil, .5, true
		c.backward(&p)
		for i, v := range params {
			p.params[i] -= v
		}
		expectScaled(t, "step", p.params, wantGrad, -.5)
		expectScaled(t, "added gradient of the input", p.din[0], wantIn, 2)
	}
}

func expectScaled(t *testing.T, what string, got, want []float32, factor float32) {
	t.Helper()
	for i, v := range got {
		if !(math.Abs(float64(v-factor*want[i])) < 1e-3) {
			t.Fatalf("%s: value %d is %v, want %v", what, i, v, factor*want[i])
		}
	}
}

// TestLongSequenceGradient uses enough steps and units to exercise packed panels and matrix
// products with a large inner dimension.
func TestLongSequenceGradient(t *testing.T) {
	tier.Long.Require(t)
	for _, kind := range []string{"lstm", "gru", "rnn"} {
		for _, examples := range []int{1, 2} {
			t.Run(fmt.Sprint(kind, examples), func(t *testing.T) {
				checkGradient(t, Spec{[]int{8, 3}, []LayerSpec{
					{Kind: "dense", Units: 4}, {Kind: kind, Units: 50, Depth: examples},
					{Kind: "dense", Units: 3},
				}, "softmax"}, reals(examples*8*3), indices(examples, 3))
			})
		}
	}
}

// TestDenseBackwardInParts compares an SGD step with naive loops, for a layer that is large enough
// to be processed in parts. The input gradient must be computed from the weights before the step.
func TestDenseBackwardInParts(t *testing.T) {
	const rows = 5
	d := &dense{positions: 1, inputs: 1030, outputs: 256}
	if d.backwardChunk(rows) == d.inputs {
		t.Fatal("the layer has only one part")
	}
	x, dout, params := reals(rows*d.inputs), reals(rows*d.outputs), reals(d.size())
	want, wantIn := slices.Clone(params), make([]float32, len(x))
	for at, v := range dout {
		row, j := at/d.outputs, at%d.outputs
		want[d.weights()+j] -= v
		for i := range d.inputs {
			want[i*d.outputs+j] -= v * x[row*d.inputs+i]
			wantIn[row*d.inputs+i] += v * params[i*d.outputs+j]
		}
	}
	p := pass{n: rows, params: params, in: [][]float32{x}, out: dout, dout: dout, rate: 1,
		din: [][]float32{slices.Clone(x)}, accumulate: []bool{false}, work: make([]float32, d.work(rows))}
	d.backward(&p)
	expectScaled(t, "parameters", params, want, 1)
	expectScaled(t, "gradient of the input", p.din[0], wantIn, 1)
}
