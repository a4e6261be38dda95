package kernel

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestDescend(t *testing.T) {
	maxBins := []int{255, 9, 130, 1024}
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 5))
		for _, rows := range []int{0, 1, 63, 64, 200, branchRows + 130} {
			bins := make([]uint16, rows*len(maxBins))
			for i := range bins {
				bins[i] = uint16(rng.IntN(maxBins[i/rows] + 1))
			}
			for trial := range 16 {
				level := make([]Branch, 1<<(trial/2))
				for n := range level {
					level[n].Input = rng.IntN(len(maxBins) - trial%2)
					level[n].MaxBin = maxBins[level[n].Input]
					for w := range level[n].Right {
						level[n].Right[w] = rng.Uint64()
					}
				}
				places, want := newGuarded(rows, 1, uint8(0)), make([]uint8, rows)
				for i := range want {
					n := rng.IntN(len(level))
					bin := bins[level[n].Input*rows+i]
					places.x[i] = uint8(n)
					want[i] = uint8(2*n) + uint8(level[n].Right[bin/64]>>(bin%64)&1)
				}
				Descend(places.x, bins, level)
				places.check(t, "Descend")
				if !slices.Equal(places.x, want) {
					t.Fatalf("%d rows in %d nodes reach the wrong children", rows, len(level))
				}
			}
		}
	})
}
