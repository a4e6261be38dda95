package imagefile

import (
	"image"
	"math"
)

// resize scales an image with a triangle filter, which widens when the image shrinks, so that all
// pixels count. It scales each line, and then the columns. The sums are integers, so all processors
// give the same pixels.
func resize(m image.Image, to Size) []byte {
	w, h, c := m.Bounds().Dx(), m.Bounds().Dy(), to.Channels
	across, read, line := filters(w, to.Width), lineReader(m), make([]byte, 3*w)
	narrow := make([]byte, 0, h*to.Width*c)
	for y := range h {
		read(y, line)
		if c == 1 {
			toGrey(line)
		}
		for _, f := range across {
			narrow = f.apply(narrow, line, c)
		}
	}
	out := make([]byte, 0, to.Height*to.Width*c)
	for _, f := range filters(h, to.Height) {
		out = f.apply(out, narrow, to.Width*c)
	}
	return out
}

// filter makes one pixel or line as a weighted mean of neighbouring ones.
type filter struct {
	first   int
	weights []int32 // in units of 2^-weightBits
}

const weightBits = 22

// filters returns a filter for each of n pixels that span a side of size pixels.
func filters(size, n int) []filter {
	step := float64(size) / float64(n)
	radius, all := max(step, 1), make([]filter, n)
	for i := range all {
		centre := float64((float64(i) + .5) * step) // the conversion forbids a fused operation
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

// apply appends the mean of elements of in, each of which has size bytes.
func (f filter) apply(out, in []byte, size int) []byte {
	for k := range size {
		sum, at := int32(1<<(weightBits-1)), f.first*size+k
		for _, weight := range f.weights {
			sum += weight * int32(in[at])
			at += size
		}
		out = append(out, byte(min(sum>>weightBits, 255)))
	}
	return out
}
