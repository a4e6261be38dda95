package kernel

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/testutil/tier"
)

// TestPanels checks products that use packed panels against float64 sums. It covers full and
// partial panels, several blocks of rows and of depth, and empty matrices.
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
				p.Reversed().Product(d.matrix(), stored(straight, m, k, a), m, 2,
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

// TestNTOfFewRows covers the shapes that AVX2 computes as dot products, with b large enough to be
// processed in several parts.
func TestNTOfFewRows(t *testing.T) {
	const n, k = 44, 200
	rng := rand.New(rand.NewPCG(1, 1))
	x, y := random(rng, 16*k), random(rng, k*n)
	a := func(i, l int) float32 { return x[i*k+l] }
	b := func(l, j int) float32 { return y[l*n+j] }
	sums := naive(16, n, k, a, b)
	onPaths(t, func(t *testing.T) {
		for m := range 17 {
			d := newDestination(m, n)
			for _, beta := range []float32{0, 2} {
				NT(d.matrix(), stored(straight, m, k, a), stored(transposed, k, n, b), m, n, k, beta, scratch)
			}
			d.expect(t, fmt.Sprint(m), func(i, j int) float32 { return float32(3 * sums[i*n+j]) }, 1e-3)
		}
	})
}

// TestFewRowsOfLargeWeights uses a b so large that tiles read it a few rows at a time. The
// guarantee documented for EvenRows must hold in this case too.
func TestFewRowsOfLargeWeights(t *testing.T) {
	const m, n, k = 2 * EvenRows, 260, 2021
	rng := rand.New(rand.NewPCG(1, 1))
	x, y, bias := random(rng, m*k), random(rng, k*n), random(rng, n)
	sums := naive(m, n, k, func(i, l int) float32 { return x[i*k+l] },
		func(l, j int) float32 { return y[l*n+j] })
	onPaths(t, func(t *testing.T) {
		all, half := newDestination(m, n), newDestination(m/2, n)
		e := Epilogue{Bias: bias, Activation: ReLU}
		NN(all.matrix(), Matrix{x, k}, Matrix{y, n}, m, n, k, e)
		all.expect(t, "all", func(i, j int) float32 { return max(0, float32(sums[i*n+j])+bias[j]) }, 1e-3)
		NN(half.matrix(), Matrix{x[m/2*k:], k}, Matrix{y, n}, m/2, n, k, e)
		half.expect(t, "half", func(i, j int) float32 { return all.x[(m/2+i)*(n+gap)+j] }, 0)
	})
}

// TestPanelTiles checks that a code path's specialised panel tiles match its general tiles bit for
// bit.
func TestPanelTiles(t *testing.T) {
	onPaths(t, func(t *testing.T) {
		own := active.panel
		if own == nil {
			tier.Unsupported(t, "the path has none")
		}
		defer func() { active.panel = own }()
		const n = 35
		rng := rand.New(rand.NewPCG(1, 1))
		for _, k := range []int{1, 3, 4, 7, 256, 257, 601} {
			p := PanelsOf(make([]float32, k*n), Matrix{random(rng, k*n), n}, k, n)
			for _, m := range []int{7, 8, 9, 10, 11, 12, 13, 19, 55} {
				a, before := Matrix{random(rng, m*(k+1)), k + 1}, random(rng, m*(n+1))
				for i, e := range []Epilogue{{}, {Beta: 1}, {Bias: random(rng, n), Activation: ReLU}} {
					got, want, alpha := slices.Clone(before), slices.Clone(before), float32(1+i)
					p, active.panel = p.Reversed(), own
					p.Product(Matrix{got, n + 1}, a, m, alpha, e)
					active.panel = nil
					p.Product(Matrix{want, n + 1}, a, m, alpha, e)
					if !slices.Equal(got, want) {
						t.Fatalf("%d rows, depth %d, epilogue %d: the results differ", m, k, i)
					}
				}
			}
		}
	})
}
