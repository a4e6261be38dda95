package examples

import (
	"testing"

	"choir.example/node/store"
)

// With 205 training rows, the possible cut points leave 45, 85, 125, 165 or all rows.
func TestCellsKeepToTheLimit(t *testing.T) {
	for _, c := range []struct{ wanted, minRows, maxRows, want int }{
		{0, 1, 1000, 45}, {46, 1, 1000, 85}, {1, 90, 1000, 125}, {1, 300, 1000, 205},
		{205, 1, 124, 85}, {205, 1, 125, 125},
		{1, 1, 44, 44}, {205, 1, 44, 44}, {1, 90, 100, 100}, {205, 90, 100, 100},
	} {
		if got := inCells(store.Train, 205, c.wanted, c.minRows, c.maxRows); got != c.want {
			t.Errorf("%+v: %d rows", c, got)
		}
	}
}
