package acceptance

import (
	"slices"
	"testing"
)

// The new model is worse on three of four orders. Counting their 200 lines as independent samples
// would make that significant.
func TestAComparisonCountsGroups(t *testing.T) {
	before := measurement{losses: slices.Repeat([]float32{1}, 200)}
	var byLine, byOrder measurement
	for i := range 200 {
		byLine.losses = append(byLine.losses, []float32{2, 2, 2, .5}[i%4])
		byLine.groups, byOrder.groups = append(byLine.groups, i), append(byOrder.groups, i%4)
	}
	byOrder.losses = byLine.losses
	_, _, _, lines := byLine.clearlyWorse(before, minZScore)
	_, _, _, orders := byOrder.clearlyWorse(before, minZScore)
	byLine.periods = byOrder.groups
	_, _, _, days := byLine.clearlyWorse(before, minZScore)
	if !lines || orders || days {
		t.Errorf("clearly worse: %v by line, %v by order, %v by day", lines, orders, days)
	}
}
