package kernel

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestPanels compares products with panels with sums in float64: with whole panels and a rest, with
// several blocks of rows and of depth, and with nothing at all.
func TestPanels(t *testing.T) {
	for _, s := range [][3]int{{1, 1, 1}, {10, 64, 9}, {7, 37, 20}, {3, 300, 17}, {100, 50, 700},
		{0, 5, 5}, {5, 0, 5}, {5, 40, 0}} {
		m, n, k := s[0], s[1], s[2]
		rng := rand.New(rand.NewPCG(1, 1))
		x, y, bias := random(rng, m*k), random(rng, k*n), random(rng, n)
		a := func(i, l int) float32 { return x[i*k+l] }
		b := func(l, j int) float32 { return y[l*n+j] }
		sums := naive(m, n, k, a, b)
		onPaths(t, func(t *testing.T) {
			what, dirty := fmt.Sprint(s), func(n int) []float32 { return slices.Repeat([]float32{guard}, n) }
			for _, p := range []Panels{PanelsOf(dirty(k*n), stored(straight, k, n, b), k, n),
				PanelsOfTransposed(dirty(k*n), stored(transposed, k, n, b), k, n)} {
				d := newDestination(m, n)
				p.Product(d.matrix(), stored(straight, m, k, a), m, 1, Epilogue{})
				p.Product(d.matrix(), stored(straight, m, k, a), m, 2,
					Epilogue{Beta: -1, Bias: bias, Activation: ReLU})
				d.expect(t, what, func(i, j int) float32 { return max(0, float32(sums[i*n+j])+bias[j]) }, 1e-3)
			}
			d := newDestination(m, n)
			for _, beta := range []float32{0, 1} {
				DeepTN(d.matrix(), stored(transposed, m, k, a), stored(straight, k, n, b), m, n, k, -.5, beta,
					dirty(DeepTNScratch(m, n, k)))
			}
			d.expect(t, what, func(i, j int) float32 { return float32(-sums[i*n+j]) }, 1e-3)
		})
	}
}
