package tiles

import (
	"encoding/binary"
	"math"
	"math/bits"
	"math/rand/v2"

	"choir.example/internal/kernel"
)

// rotation is a random rotation of a tile: random signs, and then the Walsh-Hadamard transform
// (Ailon and Chazelle 2006). However uneven a tile is, its rotated values are about normally
// distributed with equal variance. The rotation is linear, so it commutes with the sum.
//
// A tile whose length is not a power of two is transformed in two overlapping blocks, first at its
// start and then at its end. Each covers more than half of the tile, so no value's variance exceeds
// twice the mean.
type rotation struct{ signs [2][Size]float32 }

// newRotation returns the public rotation of a round.
func newRotation(round uint64) *rotation {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[8:], round)
	random := rand.NewChaCha8(seedOf(key, forSigns, 0))
	r := new(rotation)
	for block := range r.signs {
		for k := 0; k < Size; k += 64 {
			word := random.Uint64()
			for bit := range 64 {
				r.signs[block][k+bit] = float32(1 - 2*int(word>>bit&1))
			}
		}
	}
	return r
}

func blocksOf(x []float32) (blocks [2][]float32, count int) {
	n := 1 << (bits.Len(uint(len(x))) - 1)
	if n == len(x) {
		return [2][]float32{x}, 1
	}
	return [2][]float32{x[:n], x[len(x)-n:]}, 2
}

// apply rotates x in place, and overwrites spare.
func (r *rotation) apply(x, spare []float32) {
	blocks, count := blocksOf(x)
	for i, block := range blocks[:count] {
		kernel.Multiply(block, block, r.signs[i][:len(block)])
		transform(block, spare, 1<<(bits.TrailingZeros(uint(len(block)))/2))
	}
}

// undo is the inverse of apply, up to rounding errors of about a millionth of the tile's norm.
func (r *rotation) undo(x, spare []float32) {
	blocks, count := blocksOf(x)
	for i := count - 1; i >= 0; i-- {
		block := blocks[i]
		transform(block, spare, len(block)>>(bits.TrailingZeros(uint(len(block)))/2))
		kernel.Multiply(block, block, r.signs[i][:len(block)])
	}
}

// transform treats x as a matrix with the given number of rows. It applies the normalised
// Walsh-Hadamard transform to its columns and its rows, and leaves the result transposed. Both
// halves thus work on long runs of adjacent values, as vector kernels need. A second call, with
// the other side's length, undoes the first.
func transform(x, spare []float32, rows int) {
	columns := len(x) / rows
	spare = spare[:len(x)]
	mixRows(x, columns)
	kernel.Transpose(kernel.Matrix{Data: spare, Stride: rows},
		kernel.Matrix{Data: x, Stride: columns}, rows, columns)
	mixRows(spare, rows)
	kernel.Scale(spare, float32(1/math.Sqrt(float64(len(x)))))
	copy(x, spare)
}

// mixRows multiplies a matrix with rows of the given length by Sylvester's Hadamard matrix.
func mixRows(x []float32, length int) {
	for half := length; half < len(x); half *= 2 {
		for at := 0; at < len(x); at += 2 * half {
			a := x[at : at+half]
			b := x[at+half : at+2*half]
			kernel.Add(a, a, b)
			// Doubling is exact, so the result is the same with and without a fused multiply-add.
			kernel.Axpby(b, 1, a, -2)
		}
	}
}
