package job_test

import (
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/weight"
)

func TestCoarse(t *testing.T) {
	for rows, want := range map[int64]int64{-1: 16, 0: 16, 16: 16, 17: 32, 50: 64, 129: 160, 500: 512,
		513: 640, 5000: 5120, fedavg.MaxWeight: fedavg.MaxWeight, 1 << 62: fedavg.MaxWeight} {
		if got := weight.Coarse(rows); got != want {
			t.Errorf("%d rows weigh %d, want %d", rows, got, want)
		}
	}
}

// For any initial row count, the weight is at least that count, and is unchanged if a third of the
// rows are erased.
func TestErasuresLeaveAWeightAlone(t *testing.T) {
	for rows := int64(1); rows < 20_000; rows++ {
		first := weight.Next(0, rows)
		if first < rows || first > rows+max(rows/4, weight.Min) ||
			weight.Next(first, rows-rows/3) != first {
			t.Fatalf("%d rows weigh %d, and two thirds of them %d", rows, first, weight.Next(first, rows-rows/3))
		}
	}
}

func TestWeightDoesNotSwingAtABoundary(t *testing.T) {
	var w int64
	for _, step := range [][2]int64{{512, 512}, {513, 640}, {512, 640}, {257, 640}, {256, 256},
		{257, 320}, {256, 320}} {
		if w = weight.Next(w, step[0]); w != step[1] {
			t.Fatalf("%d rows weigh %d, want %d", step[0], w, step[1])
		}
	}
}

// With the two lightest peers, a node of weight 600 has a share of 600 / (600 + 100 + 300). A cap
// of 400 makes that 400 / 800, and a cap of 200 makes it 200 / (200 + 100 + 200).
func TestShare(t *testing.T) {
	s := weight.Sum{Own: 600, Peers: []uint64{9000, 300, 100}, Honest: 2}
	if got := weight.Percent(s.MaxShare()); got != 60 {
		t.Errorf("share %d %%, want 60", got)
	}
	for bound, want := range map[float64]int{.6: 600, .5: 400, .4: 200, .33: 0} {
		if got := s.CapFor(bound); got != want {
			t.Errorf("a bound of %v needs a cap of %d, want %d", bound, got, want)
		}
	}
}
