package nn

import (
	"fmt"
	"math"
	"testing"

	"choir.example/model/internal/flat"
)

// TestConvAgainstLoops compares convolutions with naive float64 loops. It covers filter counts that
// are and are not multiples of the vector width, several windows per row, strides, padding and
// groups.
func TestConvAgainstLoops(t *testing.T) {
	for _, filters := range []int{1, 2, 3, 4, 6, 8, 12, 16, 20} {
		for _, l := range []LayerSpec{
			{Kernel: 3}, {Kernel: 3, Padding: 1}, {Kernel: 5, Padding: 4, Stride: 3}, {Kernel: 2, Stride: 2},
			{Kernel: 1}, {Kernel: 1, Stride: 2},
			{Kernel: 3, Stride: 2, Padding: 1},
		} {
			for _, channels := range []int{1, 6} {
				l.Kind, l.Filters, l.Groups = "conv", filters, 1
				checkConv(t, l, 8, 12, channels)
				l.Groups = 2
				if filters%2 == 0 && channels%2 == 0 {
					checkConv(t, l, 7, 9, channels)
				}
			}
		}
	}
}

// TestDepthwiseAgainstLoops includes images that are smaller than the kernel.
func TestDepthwiseAgainstLoops(t *testing.T) {
	for _, channels := range []int{3, 24} {
		for _, l := range []LayerSpec{
			{Kernel: 1}, {Kernel: 2}, {Kernel: 3, Padding: 1}, {Kernel: 3, Stride: 2, Padding: 1},
			{Kernel: 5, Padding: 2}, {Kernel: 5, Padding: 4, Stride: 3},
		} {
			l.Kind, l.Filters, l.Groups = "conv", channels, channels
			checkConv(t, l, 8, 11, channels)
			checkConv(t, l, 3, 2, channels)
		}
	}
}

func checkConv(t *testing.T, l LayerSpec, height, width, channels int) {
	t.Helper()
	const examples = 3
	built, err := newConv(l, [][]int{{height, width, channels}})
	if err != nil {
		t.Fatal(err)
	}
	c, ok := built.(*conv)
	if !ok {
		c = &built.(*depthwise).conv
	}
	in, size := height*width*channels, flat.NumElements(c.output())
	params, x := reals(c.size()), reals(examples*in)
	out := make([]float32, examples*size)
	built.forward(&pass{n: examples, params: params, in: [][]float32{x}, out: out,
		work: make([]float32, built.work(examples))})
	seen, each := c.channels/c.groups, c.filters/c.groups
	for i, got := range out {
		example, f, column, row := i/size, i%c.filters, i/c.filters%c.columns,
			i/c.filters/c.columns%c.rows
		sum := float64(params[c.weights()+f])
		for k := range c.patchSize() {
			px, py, channel := column*c.stride+k/seen/c.kernel-c.padding,
				row*c.stride+k/seen%c.kernel-c.padding, f/each*seen+k%seen
			if px >= 0 && px < width && py >= 0 && py < height {
				sum += float64(params[k*c.filters+f]) * float64(x[example*in+(py*width+px)*channels+channel])
			}
		}
		if math.Abs(float64(got)-sum) > 1e-4 {
			t.Fatalf("%s: output %d is %v, want %v",
				fmt.Sprintf("%+v of %d×%d×%d", l, height, width, channels), i, got, sum)
		}
	}
}
