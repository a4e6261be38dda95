package dp

import (
	"math"
	"math/bits"
	"math/cmplx"
	"slices"
)

// fft computes convolutions with radix-2 fast Fourier transforms. The zero value is ready for use.
type fft struct {
	roots   [][]complex128 // roots[l][k] is exp(-πik/2^l)
	scratch []complex128
}

// convolve returns the convolution of two non-negative vectors, and a bound on the sum of its
// absolute errors. It convolves the complex vector z = a+ib with itself. The imaginary part of that
// product is twice the convolution of a and b.
//
// The error bound is derived as follows. Each level of an FFT adds a relative L2 error of less than
// 10 * 2^-53 (Higham 2002, "Accuracy and Stability of Numerical Algorithms", §24.1). The spectrum
// of z is bounded by S, the sum of all elements of a and b. The forward transform's error is
// therefore multiplied by S in the result, and the inverse transform's error by S/2.
func (f *fft) convolve(a, b []float64) (c []float64, slack float64) {
	c = make([]float64, len(a)+len(b)-1)
	levels := max(bits.Len(uint(len(c)-1)), 1)
	z := f.prepare(levels)
	var total, squares float64
	for i, m := range a {
		z[i] = complex(m, 0)
		total, squares = total+m, squares+m*m
	}
	for i, m := range b {
		z[i] += complex(0, m)
		total, squares = total+m, squares+m*m
	}
	f.square(z, levels-1)
	scale := .5 / float64(len(z))
	for i := range c {
		c[i] = max(imag(z[i])*scale, 0)
	}
	return c, 15 * 0x1p-53 * total * float64(levels+1) * math.Sqrt(squares*float64(len(c)))
}

// convolvePeaked is like convolve, for probability vectors. At small sample rates, most of the
// probability lies in a narrow peak. convolvePeaked convolves such peaks by direct multiplication,
// and uses the FFT only for the rest. Direct multiplication is slower, but its round-off error is
// proportional to each result, so small probabilities stay accurate.
func (f *fft) convolvePeaked(a, b []float64) (c []float64, slack float64) {
	startA, peakA, restA := splitPeak(a)
	startB, peakB, restB := splitPeak(b)
	c, slack = f.convolve(restA, restB)
	addConvolution(c[startA:], peakA, b)
	addConvolution(c[startB:], peakB, restA)
	return c, slack
}

// splitPeak splits a probability vector into a peak (up to 32 elements around the maximum) and the
// rest. start is the index of the peak's first element. If the peak would hold less than half of
// the probability, peak is nil and rest is the whole vector.
func splitPeak(mass []float64) (start int, peak, rest []float64) {
	const width = 32
	start = max(slices.Index(mass, slices.Max(mass))-width/2, 0)
	peak = mass[start:min(start+width, len(mass))]
	var share float64
	for _, m := range peak {
		share += m
	}
	if share < .5 {
		return 0, nil, mass
	}
	rest = slices.Clone(mass)
	clear(rest[start:][:len(peak)])
	return start, peak, rest
}

func addConvolution(sum, short, long []float64) {
	for i, factor := range short {
		out := sum[i:][:len(long)]
		for j, m := range long {
			out[j] += factor * m
		}
	}
}

// prepare computes the roots of unity for 2^levels points, and returns a zeroed buffer of that
// length.
func (f *fft) prepare(levels int) []complex128 {
	for len(f.roots) < levels {
		roots := make([]complex128, 1<<len(f.roots))
		for k := range roots {
			roots[k] = cmplx.Rect(1, -math.Pi*float64(k)/float64(len(roots)))
		}
		f.roots = append(f.roots, roots)
	}
	f.scratch = slices.Grow(f.scratch[:0], 1<<levels)[:1<<levels]
	clear(f.scratch)
	return f.scratch
}

// square replaces z with the cyclic convolution of z with itself, multiplied by len(z). It applies
// one level of the forward FFT before each recursive call, and one level of the inverse FFT
// afterwards. This order avoids a bit-reversal permutation.
func (f *fft) square(z []complex128, level int) {
	if level == 0 {
		sum, difference := z[0]+z[1], z[0]-z[1]
		z[0], z[1] = sum*sum+difference*difference, sum*sum-difference*difference
		return
	}
	roots := f.roots[level]
	left, right := z[:len(roots)], z[len(roots):][:len(roots)]
	for k, root := range roots {
		left[k], right[k] = left[k]+right[k], (left[k]-right[k])*root
	}
	f.square(left, level-1)
	f.square(right, level-1)
	for k, root := range roots {
		turned := right[k] * cmplx.Conj(root)
		left[k], right[k] = left[k]+turned, left[k]-turned
	}
}
