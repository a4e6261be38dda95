package schemas_test

import (
	"math"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestRoomyRanges(t *testing.T) {
	for _, c := range []struct{ low, high, from, to float64 }{
		{3, 87, 0, 100}, {.5, 1249.5, 0, 2000}, {0, 1, 0, 1}, {-4, -1, -5, 0},
		{1e15 + 1, 1e15 + 3, 1e15, 1e15 + 3}, {.01, 1.3, 0, 2}, {5, 5, 0, 6},
	} {
		from, to := schemas.PaddedRange(c.low, c.high)
		if from != c.from || to != c.to || math.Signbit(to) {
			t.Errorf("[%v, %v] becomes [%v, %v], want [%v, %v]", c.low, c.high, from, to, c.from, c.to)
		}
	}
}
