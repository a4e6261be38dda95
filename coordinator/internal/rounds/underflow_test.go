package rounds

import (
	"testing"

	"choir.example/fedavg"
)

// There are two nodes of weight 10, so one grid step in one node's update adds 10 to the sum.
func TestErasedMillionths(t *testing.T) {
	for name, c := range map[string]struct {
		delta []int64
		want  uint32
	}{
		"all zeros":                   {[]int64{0, 0, 0, 0}, 1_000_000},
		"zeros and single steps":      {[]int64{0, 0, 0, -10}, 750_000},
		"untouched rows, a fine grid": {[]int64{0, 0, 0, 9000}, 0},
		"single steps, few zeros":     {[]int64{10, 20, 0, -10}, 0},
	} {
		sum := &fedavg.Sum{Vectors: [][]int64{c.delta}, Weight: 20, Count: 2}
		if got := underflowPPM(sum); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
