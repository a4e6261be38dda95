package recommend

import (
	"slices"
	"testing"

	"choir.example/internal/data/datasets"
)

// shop returns the histories of two users, with three and four training items.
func shop() *datasets.Histories {
	return &datasets.Histories{
		MaxUser: 9, MaxItem: 50, User: []int32{3, 9},
		Train:      [][]int32{{1, 2, 3}, {4, 5, 6, 7}},
		Validation: []int32{8, 9}, Test: []int32{10, 11},
	}
}

// A window holds the most recent items before the target item, padded on the left with empty steps.
// If users are included, each step holds both the user and the item.
func TestWindows(t *testing.T) {
	plain := Windows(shop(), 2, false)
	if want := []float32{0, 1, 1, 2, 0, 4, 4, 5, 5, 6}; !slices.Equal(plain.Train.X, want) {
		t.Errorf("windows %v, want %v", plain.Train.X, want)
	}
	with := Windows(shop(), 2, true)
	want := []float32{0, 0, 3, 1, 3, 1, 3, 2, 0, 0, 9, 4, 9, 4, 9, 5, 9, 5, 9, 6}
	if !slices.Equal(with.Train.X, want) || !slices.Equal(with.Train.Input, []int{2, StepValues}) {
		t.Errorf("windows with users %v of %v, want %v", with.Train.X, with.Train.Input, want)
	}
	if want := []float32{9, 6, 9, 7}; !slices.Equal(with.Validation.X[4:], want) {
		t.Errorf("the last query is %v, want %v", with.Validation.X[4:], want)
	}
}

// Negatives are resampled for each epoch, deterministically from the seed. The positive item always
// comes first.
func TestRankedDrawsNegatives(t *testing.T) {
	e := Ranked(shop(), 3, 1)
	e.Redraw(0)
	first := slices.Clone(e.Train.X)
	e.Redraw(1)
	second := slices.Clone(e.Train.X)
	if slices.Equal(first, second) {
		t.Error("another epoch has the same negatives")
	}
	e.Redraw(0)
	if !slices.Equal(first, e.Train.X) {
		t.Error("the same epoch has other negatives")
	}
	for i, item := range []float32{1, 2, 3, 4, 5, 6, 7} {
		x := second[i*4 : i*4+4]
		if x[1] != item || x[2] == item || x[3] == item || x[2] > 50 || x[2] < 1 {
			t.Errorf("example %d is %v, want item %v before two others", i, x, item)
		}
	}
}
