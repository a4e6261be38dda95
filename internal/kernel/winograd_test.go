package kernel

import (
	"math"
	"math/rand/v2"
	"testing"

	"choir.example/internal/testutil/tier"
)

// TestWinograd checks each code path against the Winograd transform matrices. TestPackedPredictor
// checks that these matrices compute a convolution.
func TestWinograd(t *testing.T) {
	tier.Long.Require(t)
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 2))
		for _, outputs := range []int{2, 4, 6} {
			for _, n := range []int{16, 48, block + 16} {
				const rows = 2
				src, dst := random(rng, 8*n), newGuarded(rows*outputs*n, 1, float32(guard))
				Winograd(Grid{dst.x, outputs * n, n}, Grid{src, 2 * n, n}, rows, outputs, n)
				dst.check(t, "Winograd")
				for i, got := range dst.x {
					want := 0.0
					for j, factor := range winogradMatrices[outputs][i/n%outputs*6:][:6] {
						want += float64(factor) * float64(src[(i/n/outputs*2+j)*n+i%n])
					}
					if !(math.Abs(float64(got)-want) < 1e-4) {
						t.Fatalf("%d vectors of %d: element %d is %v, want %v", outputs, n, i, got, want)
					}
				}
			}
		}
	})
}
