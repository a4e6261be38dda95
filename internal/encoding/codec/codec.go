// Package codec quantises vectors of floats to integers on a public grid, and packs the integers
// into bytes. Federated aggregation relies on this, because integer sums are exact in any order.
// The package is independent of layers and schemas.
//
// [Grid.Quantise] maps a coordinate x in [-Range, Range] to the integer round(x/Step), where Step
// is Range/2^23, or larger if the grid has fewer bits. Coordinates outside the range saturate and
// are counted. [PackInts] uses the smallest byte width that holds all the integers, so each vector
// has exactly one encoding.
package codec

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/internal/encoding/intcodec"
	"choir.example/internal/kernel"
)

// MaxQ is the largest absolute value that a quantised integer can have, on any grid.
const MaxQ = 1 << 23

// Int is the set of integer types that can be packed.
type Int interface{ ~int32 | ~int64 }

// Grid maps real coordinates to integers.
type Grid struct {
	Range float64 // largest magnitude that does not saturate; positive and finite
	// Bits is the width of an integer including its sign, 2 to 24; 0 means 24. Fewer bits give a
	// coarser step and smaller updates.
	Bits int
}

// Limit returns the largest magnitude of an integer on this grid: MaxQ for 24 bits, otherwise the
// largest value that fits in Bits.
func (g Grid) Limit() int32 {
	if g.Bits == 0 || g.Bits == 24 {
		return MaxQ
	}
	return 1<<(g.Bits-1) - 1
}

// Step returns the distance between neighbouring grid points.
func (g Grid) Step() float64 { return g.Range / float64(g.Limit()) }

// AllowsClip reports whether a clipping norm is usable on this grid. The norm must be 0 (no
// clipping) or at least one step, because a smaller norm would allow only the zero vector.
func (g Grid) AllowsClip(norm float64) bool { return norm == 0 || norm >= g.Step() }

// ClipSquared converts a clipping norm, which must be at least one grid step, to a bound on the
// squared norm of the quantised integers. If the integers satisfy the bound, the real vector that
// they represent is within the clipping norm. The result is at least 1, because 0 would mean no
// bound.
func (g Grid) ClipSquared(clip float64) int64 {
	n := math.Floor(clip / g.Step())
	return int64(max(1, min(n*n, 1<<62)))
}

// Quantise rounds x to the grid (ties to even), writes the result to q and returns the number of
// saturated coordinates. q must be as long as x. If a coordinate is NaN or infinite, Quantise
// returns an error and the contents of q are undefined.
func (g Grid) Quantise(x []float32, q []int32) (saturated int, err error) {
	if err := check(x, q); err != nil {
		return 0, err
	}
	return kernel.ToFixed(q, x, 1/g.Step(), float64(g.Limit())), nil
}

// AddTo quantises x, multiplies it by weight and adds it to acc, which must be as long as x. If a
// coordinate is NaN or infinite, AddTo returns an error and leaves acc unchanged.
func (g Grid) AddTo(acc []int64, x []float32, weight int32) (saturated int, err error) {
	q := make([]int32, len(acc))
	if saturated, err = g.Quantise(x, q); err == nil {
		kernel.AddScaled(acc, q, weight)
	}
	return saturated, err
}

// QuantiseRandomly is like Quantise but uses stochastic rounding, so that the result is unbiased
// (Alistarh et al. 2017, "QSGD", §3). The result is deterministic for a given state of source.
func (g Grid) QuantiseRandomly(
	x []float32, q []int32, source *rand.PCG,
) (saturated int, err error) {
	if err := check(x, q); err != nil {
		return 0, err
	}
	var random [512]uint32
	for from := 0; from < len(x); from += len(random) {
		to := min(from+len(random), len(x))
		for i := 0; i < to-from; i += 2 {
			two := source.Uint64()
			random[i], random[i+1] = uint32(two), uint32(two>>32)
		}
		saturated += kernel.ToFixedRandomly(q[from:to], x[from:to], random[:to-from], 1/g.Step(),
			float64(g.Limit()))
	}
	return saturated, nil
}

// check returns an error if x and q differ in length or a coordinate of x is not finite.
func check(x []float32, q []int32) error {
	if len(x) != len(q) {
		return fmt.Errorf("quantise: the input has %d coordinates, but the output has %d", len(x), len(q))
	}
	if top := kernel.MaxAbs(x); top-top == 0 {
		return nil
	}
	return nonFiniteError(x)
}

// nonFiniteError returns an error that identifies the first NaN or infinite coordinate.
func nonFiniteError(x []float32) error {
	i := slices.IndexFunc(x, func(v float32) bool { return v-v != 0 })
	return fmt.Errorf("quantise: coordinate %d is %v", i, x[i])
}

// Clip scales q in place so that its squared L2 norm is at most clipSquared. Clipping is applied
// after quantisation, so rounding cannot push an honest update over the bound. A bound of 0
// disables clipping.
func Clip(q []int32, clipSquared int64) {
	if clipSquared <= 0 {
		return
	}
	for {
		squared := normSquared(q)
		if squared <= float64(clipSquared) {
			return
		}
		scale := math.Sqrt(float64(clipSquared) / squared)
		for i, v := range q {
			// Round towards zero, so that rounding cannot increase the norm.
			q[i] = int32(math.Trunc(float64(v) * scale))
		}
	}
}

func normSquared(q []int32) float64 {
	var s float64
	for _, v := range q {
		s += float64(int64(v) * int64(v))
	}
	return s
}

// PackInts appends the encoding of v to dst. The first byte is the smallest width in bytes (1 to 8)
// that holds every integer. The integers follow at that width, in little-endian two's complement.
func PackInts[T Int](dst []byte, v []T) []byte { return PackWidth(dst, v, Width(v)) }

// PackWidth is like PackInts, for callers that have already computed Width(v).
func PackWidth[T Int](dst []byte, v []T, width int) []byte {
	dst = append(dst, byte(width))
	// packBody writes 8 bytes at a time, so reserve 8 spare bytes for its last write.
	start, size := len(dst), len(v)*width+8
	dst = slices.Grow(dst, size)
	out := dst[start : start+size]
	packBody(out, v, width)
	return dst[:start+len(v)*width]
}

// packBody writes each integer to out using width bytes. out must have eight spare bytes at the
// end.
func packBody[T Int](out []byte, v []T, width int) {
	done := 0
	switch width {
	case 2: // Pack four 2-byte integers into each 64-bit word.
		done = len(v) / 4 * 2
		for i := range done / 2 {
			q := v[4*i : 4*i+4 : 4*i+4]
			binary.LittleEndian.PutUint64(out[8*i:], uint64(uint16(q[0]))|uint64(uint16(q[1]))<<16|
				uint64(uint16(q[2]))<<32|uint64(q[3])<<48)
		}
	case 3: // Pack eight 3-byte integers into three 64-bit words.
		done = len(v) / 8 * 4
		const low = 1<<24 - 1
		for i := range done / 4 {
			q, to := v[8*i:8*i+8:8*i+8], out[24*i:24*i+24:24*i+24]
			binary.LittleEndian.PutUint64(to, uint64(q[0])&low|uint64(q[1])&low<<24|uint64(q[2])<<48)
			binary.LittleEndian.PutUint64(to[8:], uint64(q[2])&low>>16|uint64(q[3])&low<<8|
				uint64(q[4])&low<<32|uint64(q[5])<<56)
			binary.LittleEndian.PutUint64(to[16:], uint64(q[5])&low>>8|uint64(q[6])&low<<16|
				uint64(q[7])<<40)
		}
	case 4:
		done = len(v) / 2
		for i := range done {
			two := v[2*i : 2*i+2]
			binary.LittleEndian.PutUint64(out[8*i:], uint64(uint32(two[0]))|uint64(two[1])<<32)
		}
	}
	for i := 2 * done; i < len(v); i++ {
		binary.LittleEndian.PutUint64(out[width*i:], uint64(int64(v[i])))
	}
}

// Width returns the smallest width in bytes, 1 to 8, that holds every integer in v.
func Width[T Int](v []T) int {
	sign := 31 // Shifting a value right by this many bits leaves only its sign (0 or -1).
	if T(1)<<31 > 0 {
		sign = 63
	}
	// Find the highest bit in use by combining all values with OR, four at a time. A negative x is
	// first replaced by -1-x, which needs the same number of bytes.
	var a, b, c, d T
	i := 0
	for ; i+4 <= len(v); i += 4 {
		q := v[i : i+4 : i+4]
		a |= q[0] ^ q[0]>>sign
		b |= q[1] ^ q[1]>>sign
		c |= q[2] ^ q[2]>>sign
		d |= q[3] ^ q[3]>>sign
	}
	for _, x := range v[i:] {
		a |= x ^ x>>sign
	}
	bits := uint64(a | b | c | d)
	width := 1
	for width < 8 && bits>>(8*width-1) != 0 {
		width++
	}
	return width
}

// UnpackInts decodes integers of the given byte width. It returns an error if they would all fit in
// a smaller width, or if they do not fit in T.
func UnpackInts[T Int](width int, body []byte) ([]T, error) {
	if width < 1 || width > 8 || len(body)%width != 0 {
		return nil, fmt.Errorf("%d bytes cannot be decoded as integers of width %d", len(body), width)
	}
	v := make([]T, len(body)/width)
	if err := intcodec.CheckWidth[T](width, intcodec.Unpack(v, body, width)); err != nil {
		return nil, err
	}
	return v, nil
}
