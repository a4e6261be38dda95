package imagefile

import (
	"image"
	"math"
)

// sample is the value of one channel of a pixel.
type sample interface{ byte | uint16 }

// resize scales an image with a triangle (bilinear) filter. When downscaling, the filter is widened
// so that every source pixel contributes. It scales horizontally and then vertically. The sums use
// integer arithmetic, so the result is identical on all processors. It calls read for each line.
func resize[T sample](m image.Image, read func(y int, rgb []T), to Size) []T {
	w, h, c := m.Bounds().Dx(), m.Bounds().Dy(), to.Channels
	across, line := filters(w, to.Width), make([]T, 3*w)
	narrow := make([]T, 0, h*to.Width*c)
	for y := range h {
		read(y, line)
		if c == 1 {
			toGrey(line)
		}
		for _, f := range across {
			narrow = apply(f, narrow, line, c)
		}
	}
	out := make([]T, 0, to.Height*to.Width*c)
	for _, f := range filters(h, to.Height) {
		out = apply(f, out, narrow, to.Width*c)
	}
	return out
}

// filter computes one output pixel or line as a weighted mean of adjacent input pixels or lines.
type filter struct {
	first   int
	weights []int32 // in units of 2^-weightBits
}

const weightBits = 22

// filters returns one filter per output pixel for scaling the width or height of an image. The size
// argument is the number of input pixels, and n is the number of output pixels.
func filters(size, n int) []filter {
	step := float64(size) / float64(n)
	radius, all := max(step, 1), make([]filter, n)
	for i := range all {
		// The explicit float64 conversion stops the compiler from using a fused multiply-add, whose
		// rounding would make the result depend on the processor.
		centre := float64((float64(i) + .5) * step)
		first, end := max(int(centre-radius+.5), 0), min(int(centre+radius+.5), size)
		height := func(k int) float64 { return max(1-math.Abs(float64(k)+.5-centre)/radius, 0) }
		sum := 0.0
		for k := first; k < end; k++ {
			sum += height(k)
		}
		all[i] = filter{first, make([]int32, end-first)}
		for k := first; k < end; k++ {
			all[i].weights[k-first] = int32(math.Round(height(k) / sum * (1 << weightBits)))
		}
	}
	return all
}

// apply computes the weighted mean of the input elements that the filter covers, and appends the
// mean to `out`. An element is a pixel or a line of pixels, and is `size` samples long.
func apply[T sample](f filter, out, in []T, size int) []T {
	for k := range size {
		sum, at := int64(1<<(weightBits-1)), f.first*size+k
		for _, weight := range f.weights {
			sum += int64(weight) * int64(in[at])
			at += size
		}
		out = append(out, T(min(sum>>weightBits, int64(^T(0)))))
	}
	return out
}
