// Package hadamard applies a seeded random rotation to a vector, by flipping signs at random and
// applying the fast Walsh-Hadamard transform (Ailon and Chazelle 2006). However uneven the input
// is, the rotated coordinates are approximately normally distributed with equal variance. The
// rotation preserves norms and is linear, so the sum of rotated vectors is the rotation of their
// sum.
//
// Vectors are not padded. A vector whose length is not a power of two is transformed in two
// overlapping blocks, first at its start and then at its end. Each block covers more than half of
// the vector, so the variance of every coordinate stays below twice the mean variance.
//
// The arithmetic uses float32 without fused operations, and gives bit-identical results on every
// processor.
package hadamard

import (
	"math"
	"math/bits"
	"math/rand/v2"
)

// Rotate rotates v in place. The seed chooses the rotation.
func Rotate(v []float32, seed uint64) {
	for i, block := range blocks(v) {
		flipSigns(block, rand.NewPCG(seed, uint64(i)))
		transform(block)
	}
}

// Unrotate is the inverse of Rotate, up to an error of about a millionth of the vector's norm.
func Unrotate(v []float32, seed uint64) {
	all := blocks(v)
	for i := len(all) - 1; i >= 0; i-- {
		transform(all[i])
		flipSigns(all[i], rand.NewPCG(seed, uint64(i)))
	}
}

func blocks(v []float32) [][]float32 {
	if len(v)&(len(v)-1) == 0 {
		return [][]float32{v}
	}
	n := 1 << (bits.Len(uint(len(v))) - 1)
	return [][]float32{v[:n], v[len(v)-n:]}
}

// flipSigns flips the signs of the coordinates at random. It also scales them by 1/√len(v), so that
// a following call to transform restores the original norm.
func flipSigns(v []float32, random *rand.PCG) {
	scale := math.Float32bits(float32(1 / math.Sqrt(float64(len(v)))))
	var signs uint64
	for i := range v {
		if i%64 == 0 {
			signs = random.Uint64()
		}
		v[i] = float32(v[i] * math.Float32frombits(scale|uint32(signs)<<31))
		signs >>= 1
	}
}

// transform multiplies v, whose length is a power of two, by Sylvester's Hadamard matrix. It is
// recursive, so that most of the work stays in the CPU cache.
func transform(v []float32) {
	switch n := len(v); {
	case n == 2:
		v[0], v[1] = v[0]+v[1], v[0]-v[1]
	case n == 4:
		v[0], v[1], v[2], v[3] = butterfly(v[0], v[1], v[2], v[3])
	case n == 8:
		a, b, c, d := butterfly(v[0], v[1], v[2], v[3])
		e, f, g, h := butterfly(v[4], v[5], v[6], v[7])
		v[0], v[1], v[2], v[3], v[4], v[5], v[6], v[7] = a+e, b+f, c+g, d+h, a-e, b-f, c-g, d-h
	case n > 8:
		n /= 4
		a, b, c, d := v[:n], v[n:][:n], v[2*n:][:n], v[3*n:][:n]
		transform(a)
		transform(b)
		transform(c)
		transform(d)
		for i := range a {
			a[i], b[i], c[i], d[i] = butterfly(a[i], b[i], c[i], d[i])
		}
	}
}

func butterfly(a, b, c, d float32) (_, _, _, _ float32) {
	a, b, c, d = a+b, a-b, c+d, c-d
	return a + c, b + d, a - c, b - d
}
