package kernel

import (
	"math/rand/v2"
	"testing"
)

func TestPartialDotsRoundEachOperation(t *testing.T) {
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 1))
		for _, n := range []int{0, 4, 8, 100} {
			stride := n + 3
			values := make([]float64, n+3*stride+n)
			for i := range values {
				values[i] = rng.NormFloat64()
			}
			x, rows := values[:n], values[n:]
			var want [4][4]float64
			for r := range want {
				for i := range x {
					want[r][i%4] += float64(x[i] * rows[r*stride+i])
				}
			}
			got := [4][4]float64{{1}, 3: {3: 1}}
			PartialDots(&got, x, rows, stride)
			if got != want {
				t.Errorf("length %d: got %v, want %v", n, got, want)
			}
		}
	})
}
