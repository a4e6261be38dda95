package kernel

import "fmt"

// Taps describes one row of sliding windows in a depthwise convolution. At the edge of an image, a
// window covers only some of the kernel's rows and columns. Counts are at least 1, and distances
// are measured in float32 elements.
type Taps struct {
	Windows, Channels int
	Rows, Columns     int // window size in pixels
	Step              int // distance between windows
	Width             int // distance between rows of the image
	// WeightColumn is the distance between columns of the weights. The distance between rows of the
	// weights is the `Channels` field.
	WeightColumn int
}

// Depthwise computes a depthwise convolution for one row of windows. It writes one output pixel per
// window, computing act(bias + Σ pixel·weight) separately for each channel. `src` must start at the
// first pixel of the first window, and `weights` at the weights for that pixel.
func Depthwise(dst, src, weights, bias []float32, t Taps, act Activation) {
	t.check(len(dst), len(src), len(weights), len(bias))
	dst = dst[:t.Windows*t.Channels]
	if active.depthwise == nil {
		depthwiseByTaps(dst, src, weights, bias, t)
		Activate(dst, dst, act)
		return
	}
	low, high, act := asClamp(act)
	// Limit the number of windows per call, because the Go scheduler cannot preempt assembly code.
	limit := max(1, block/(t.Rows*t.Columns*t.Channels))
	for i, part := 0, t; i < t.Windows; i += limit {
		part.Windows = min(limit, t.Windows-i)
		active.depthwise(dst[i*t.Channels:], src[i*t.Step:], weights, bias, part, low, high)
	}
	if act != Identity {
		Activate(dst, dst, act)
	}
}

func depthwiseByTaps(dst, src, weights, bias []float32, t Taps) {
	n := t.Channels
	for i := range t.Windows {
		out := dst[i*n:][:n]
		copy(out, bias)
		for y := range t.Rows {
			for x := range t.Columns {
				AddProduct(out, src[i*t.Step+y*t.Width+x*n:][:n], weights[x*t.WeightColumn+y*n:][:n])
			}
		}
	}
}

// check panics if the slices are too short for the windows.
func (t Taps) check(dst, src, weights, bias int) {
	if min(t.Windows, t.Channels, t.Rows, t.Columns) < 1 || min(t.Step, t.Width, t.WeightColumn) < 0 ||
		dst < t.Windows*t.Channels || bias < t.Channels ||
		src < (t.Windows-1)*t.Step+(t.Rows-1)*t.Width+t.Columns*t.Channels ||
		weights < (t.Columns-1)*t.WeightColumn+t.Rows*t.Channels {
		panic(fmt.Sprintf("kernel: slices are too short for %+v: src %d, weights %d, bias %d, dst %d",
			t, src, weights, bias, dst))
	}
}
