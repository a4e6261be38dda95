package simulate

import "testing"

// The offers are 12 and 1 to 9. Item 10 moves up for the owner of 1, whose second 1 does not count.
func TestPopularHitRate(t *testing.T) {
	train := []float32{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 12}
	has := [][]int32{nil, nil, {1}, {1}, {1}}
	if got := popularHitRate(train, []float32{12, 10, 10, 11, 1}, has); got != .5 {
		t.Errorf("HR@10 %v, want 2 of 4", got)
	}
}
