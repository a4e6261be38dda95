package personal

import (
	"slices"
	"testing"
)

func TestRowsOfABlockReachLeavesOfDifferentDepths(t *testing.T) {
	// Bin 1 of column 0 goes right, to a leaf. Other rows go right if column 1 has bin 63.
	uneven := tree{Values: []float32{1, 10, 2, 20, 3, 30}, Nodes: []node{
		{Right: 1 << 1, Next: 1}, {Right: 1 << 63, Column: 1, Next: 3}, {Next: 0}, {Next: 2},
		{Next: 4}}}
	leaf := tree{Values: []float32{.5, .25}, Nodes: []node{{}}}
	f := forest{Start: []float32{100, 200}, Trees: []tree{uneven, leaf}}
	got := slices.Repeat([]float32{-1}, 6)
	f.predict(got, []uint8{1, 63, 0, 62, 2, 63}, 3, 2)
	if want := []float32{101.5, 210.25, 102.5, 220.25, 103.5, 230.25}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	f = forest{Trees: []tree{leaf}}
	f.predict(got[:4], nil, 2, 1)
	if want := []float32{.5, .25, .5, .25}; !slices.Equal(got[:4], want) {
		t.Errorf("without columns: got %v, want %v", got[:4], want)
	}
}
