package nn

import (
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/model/internal/flat"
)

// Integers up to 127 are quantised without rounding, and float32 sums them exactly, so the int8 and
// float32 convolutions must agree bit for bit. The larger images are processed in several bands.
func TestInt8ConvEqualsFloat32OnWholeNumbers(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 4))
	for _, l := range []LayerSpec{
		{Kernel: 1}, {Kernel: 1, Stride: 2}, {Kernel: 2}, {Kernel: 3, Padding: 1, Activation: "relu"},
		{Kernel: 5, Padding: 4, Stride: 3}, {Kernel: 3, Stride: 2, Padding: 1},
	} {
		// Each case is height, width, channels, groups and the minimum input value.
		for _, s := range [][5]int{{7, 9, 3, 1, -127}, {8, 5, 6, 2, 0}, {23, 31, 32, 1, 0},
			{39, 29, 32, 2, -127}} {
			l.Kind, l.Filters, l.Groups = "conv", 26, s[3]
			built, err := newConv(l, [][]int{s[:3]})
			if err != nil {
				t.Fatal(err)
			}
			c, size := built.(*conv), s[0]*s[1]*s[2]
			x := make([]float32, 2*size)
			for i := range x {
				x[i] = float32(s[4] + rng.IntN(128-s[4]))
			}
			x[0], x[size] = 127, 127
			params, tensors := wholeWeights(c, rng)
			q, outputs := c.int8(tensors), 2*flat.NumElements(c.output())
			bytes, words := q.intWork(2)
			want := pass{n: 2, params: params, in: [][]float32{x}, out: make([]float32, outputs),
				work: make([]float32, c.work(2))}
			got := pass{n: 2, in: want.in, out: make([]float32, outputs), work: make([]float32, q.work(2)),
				int8Work: slices.Repeat([]int8{-9}, bytes), int32Work: make([]int32, words)}
			c.forward(&want)
			q.forward(&got)
			if !slices.Equal(got.out, want.out) {
				t.Errorf("%+v of %v differs", l, s)
			}
		}
	}
}

// wholeWeights returns the same random parameters in float32 and in int8.
func wholeWeights(c *conv, rng *rand.Rand) ([]float32, []flat.Int8Tensor) {
	params, weights := make([]float32, c.size()), make([]int8, c.weights())
	for i := range params {
		params[i] = float32(rng.IntN(255) - 127)
	}
	for i := range weights {
		weights[i] = int8(params[i%c.patchSize()*c.filters+i/c.patchSize()])
	}
	ones := slices.Repeat([]float32{1}, c.filters)
	return params, []flat.Int8Tensor{{Weights: weights, Scales: ones},
		{Floats: params[c.weights():]}}
}
