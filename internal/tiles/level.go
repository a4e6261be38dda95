package tiles

import "math"

// A level numbers a positive size in quarters of an octave. Level 0 is 1, and levels 1 to 4 are
// 1.25, 1.5, 1.75 and 2. Each size is thus a small integer times a power of two, and multiples of
// different sizes can be added exactly.
const (
	minLevel = 4 * (finestExponent + 2)
	maxLevel = 4 * (rangeExponent + 2)
	noLevel  = minLevel - 1
)

// Deltas are multiples of 2^finestExponent, and lie within ±2^rangeExponent.
const (
	finestExponent = -90
	rangeExponent  = 64
)

// levelOf returns the level that is nearest to a positive size.
func levelOf(size float64) int32 {
	fraction, exponent := math.Frexp(size)
	level := 4*(exponent-1) + int(math.Round(8*fraction)) - 4
	return int32(min(max(level, minLevel), maxLevel))
}

// partsOf returns the size of a level as factor × 2^exponent.
func partsOf(level int32) (factor int64, exponent int) {
	return int64(4 + level&3), int(level>>2) - 2
}

func sizeOf(level int32) float64 {
	factor, exponent := partsOf(level)
	return math.Ldexp(float64(factor), exponent)
}

// exponentAbove returns the smallest e for which a positive x is less than 2^e.
func exponentAbove(x float64) int {
	_, exponent := math.Frexp(x)
	return exponent
}

// RMS returns the root mean square of x, which must not be empty. Unlike the kernels' sums, it has
// the same bits on every processor.
func RMS[T float32 | float64 | int64](x []T) float64 {
	n := float64(len(x))
	var a, b, c, d float64
	for ; len(x) >= 4; x = x[4:] {
		a += square(float64(x[0]))
		b += square(float64(x[1]))
		c += square(float64(x[2]))
		d += square(float64(x[3]))
	}
	for _, v := range x {
		a += square(float64(v))
	}
	return math.Sqrt((a + b + (c + d)) / n)
}

// square rounds its result, which keeps the compiler from fusing it with an addition.
func square(x float64) float64 { return float64(x * x) }
