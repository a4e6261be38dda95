package kernel

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// The sum of two products of -128 and -127 just fits in the 16 bits that NEON uses to add them.
func TestProductInt8OfSmallestBytes(t *testing.T) {
	const n, k = 16 + 4 + 1, 24
	packed, dst := make([]int32, PackedInt8(n, k)), make([]int32, n)
	PackInt8(packed, slices.Repeat([]int8{-127}, n*k), n, k)
	neon.productInt8(int8Product{dst: dst, dstStride: n, a: slices.Repeat([]int8{-128}, k),
		packed: packed, m: 1, n: n, k: k})
	if want := slices.Repeat([]int32{128 * 127 * k}, n); !slices.Equal(dst, want) {
		t.Errorf("%v, want %v", dst, want)
	}
}

// TestProductInt8 covers all small shapes, which is slow under an emulator. The shapes in this test
// cover each width that the assembly handles, and several stripes.
func TestProductInt8InStripes(t *testing.T) {
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(6, 6))
		for n := 1; n < 40; n++ {
			checkInt8(t, rng, 1+n%3, n, 1+n%13)
		}
		checkInt8(t, rng, 2, 183, 200)
		checkInt8(t, rng, 2, 37, 1100)
		checkInt8(t, rng, 1, 3, 1<<16)
	})
}
