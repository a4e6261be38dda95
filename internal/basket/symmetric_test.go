package basket

import (
	"math"
	"math/rand/v2"
	"testing"
)

// The sizes leave every possible remainder of a tile and of the cached rows.
func TestInverseOfASymmetricMatrix(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for n := range 2*cachedRows + tile {
		s := newSymmetric(n)
		for i := range n {
			for j := range i {
				s.row(i)[j] = rng.Float64()
			}
			s.row(i)[i] = float64(n + 1)
		}
		original := newSymmetric(n)
		copy(original.values, s.values)
		if !s.invert(1) {
			t.Fatalf("size %d: not inverted", n)
		}
		for i := range n {
			for j := range n {
				product := 0.0
				for k := range n {
					product += original.at(i, k) * s.at(k, j)
				}
				if !(math.Abs(product-float64(oneIf(i == j))) < 1e-12) {
					t.Fatalf("size %d: element %d, %d of the product is %v", n, i, j, product)
				}
			}
		}
		if n > 0 {
			original.row(n - 1)[n-1] = .5
			if original.invert(1) {
				t.Errorf("size %d: inverted despite a small pivot", n)
			}
		}
	}
}
