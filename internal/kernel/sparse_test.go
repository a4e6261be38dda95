package kernel

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestSparseProducts compares both products with naive loops. It covers overlapping windows, blocks
// that need every strip width plus a remainder, and gradients with no zeros, some zeros and only
// zeros. Small integers make the sums exact.
func TestSparseProducts(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	whole := func(n int, share float64) []float32 {
		x := make([]float32, n)
		for i := range x {
			if rng.Float64() < share {
				x[i] = float32((1 + rng.IntN(4)) * (1 - 2*rng.IntN(2)))
			}
		}
		return x
	}
	onPaths(t, func(t *testing.T) {
		for _, block := range []int{1, 7, 8, 64, 160, 187, 16*23 + 5} {
			for _, share := range []float64{0, .2, 1} {
				const lines, columns, blocks, filters = 3, 4, 2, 5
				v := Windows{nil, lines, columns, 3, block + 9, blocks, block, block + 9}
				depth, size := blocks*block+gap, (lines-1)*v.Down+(columns+blocks-2)*v.Jump+block
				image, w := whole(size, 1), whole(filters*depth, 1)
				d := Matrix{whole(lines*columns*(filters+gap), share), filters + gap}
				wantImage, wantW := slices.Clone(image), slices.Clone(w)
				for i := range lines * columns * filters {
					window, f := i/filters, i%filters
					for j := range blocks * block {
						at := window/columns*v.Down + window%columns*v.Right + j/block*v.Jump + j%block
						wantImage[at] += d.Data[window*d.Stride+f] * w[f*depth+j]
						wantW[f*depth+j] += d.Data[window*d.Stride+f] * image[at]
					}
				}
				scratch := make([]float32, SparseScratch(lines*columns, filters))
				gotW := slices.Clone(w)
				v.Data = image
				SparseFromWindows(Matrix{gotW, depth}, d, v, filters, scratch)
				SparseToWindows(v, d, Matrix{w, depth}, filters, scratch)
				if !slices.Equal(gotW, wantW) || !slices.Equal(image, wantImage) {
					t.Fatalf("blocks of %d, share %v: weights equal %v, image equal %v", block, share,
						slices.Equal(gotW, wantW), slices.Equal(image, wantImage))
				}
			}
		}
	})
}

func TestSparseProductsRefuseShortWindows(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("no panic")
		}
	}()
	x := make([]float32, 64)
	SparseToWindows(Windows{x[:23], 2, 2, 8, 8, 1, 8, 0}, Matrix{x, 1}, Matrix{x, 8}, 1, x)
}

func TestOnlyZerosAreSkipped(t *testing.T) {
	for v, want := range map[float32]int{0: 0, 1: 1, -1: 1, math.SmallestNonzeroFloat32: 1,
		float32(math.NaN()): 1, float32(math.Inf(-1)): 1} {
		if nonzero(v) != want || nonzero(-v) != want {
			t.Errorf("nonzero(±%v) is not %d", v, want)
		}
	}
	if !MostlyZero([]float32{0, 1, 0}) || MostlyZero([]float32{0, 1}) {
		t.Error("MostlyZero does not want two thirds of zeros")
	}
}
