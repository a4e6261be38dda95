package internal_test

import (
	"bytes"
	"slices"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/datatest"
	"choir.example/internal/data/schemas"
)

func TestDivideSet(t *testing.T) {
	s := datasets.Set{Input: []int{2}, Targets: 1, Classes: 100}
	for i := range 50 {
		s.X, s.Y = append(s.X, float32(i), float32(-i)), append(s.Y, float32(i))
	}
	rest, part := s.Divide(.2, 4)
	if rest.Len() != 40 || part.Len() != 10 || !slices.IsSorted(rest.Y) || !slices.IsSorted(part.Y) ||
		part.Classes != 100 || part.Values() != 2 {
		t.Errorf("%+v, %+v", rest, part)
	}
	for _, p := range []datasets.Set{rest, part} {
		for i, y := range p.Y {
			if p.X[2*i] != y || p.X[2*i+1] != -y {
				t.Errorf("example %v has inputs %v", y, p.X[2*i:2*i+2])
			}
		}
	}
	if all := slices.Sorted(slices.Values(slices.Concat(rest.Y, part.Y))); !slices.Equal(all, s.Y) {
		t.Errorf("targets %v", all)
	}
	if _, again := s.Divide(.2, 4); !slices.Equal(again.Y, part.Y) {
		t.Error("the same seed divides otherwise")
	}
	for share, want := range map[float64]int{-1: 0, 0: 0, 1: 50, 7: 50} {
		if _, part := s.Divide(share, 1); part.Len() != want {
			t.Errorf("share %v gives %d examples", share, part.Len())
		}
	}
}

// TestPairsOfAUserWithAllItems checks that a user who has all items gets no negatives, instead of
// an endless search for one.
func TestPairsOfAUserWithAllItems(t *testing.T) {
	h := &datasets.Histories{MaxUser: 1, MaxItem: 2, User: []int32{1}, Train: [][]int32{{1, 2}},
		Validation: []int32{1}, Test: []int32{2}}
	if p := h.Pairs(3, 1); !slices.Equal(p.Y, []float32{1, 1}) {
		t.Errorf("%+v", p)
	}
}

func TestTabular(t *testing.T) {
	s, rows, _, err := datatest.ShoppersCopy()
	if err != nil {
		t.Fatal(err)
	}
	train, validation, test, stats, err := datasets.Tabular(s, rows, 1)
	if err != nil || train.Len()+validation.Len()+test.Len() != len(rows) ||
		train.Values() != s.Features() || train.Classes != 1 {
		t.Fatalf("%d, %d, %d, %v", train.Len(), validation.Len(), test.Len(), err)
	}
	parts := datasets.Split(s, rows, 1)
	want, _ := stats.Matrix(parts.Held)
	if !slices.Equal(test.X, want) || !bytes.Equal(stats.Encode(), func() []byte {
		st,
			_ := schemas.NewStatistics(s, schemas.Collect(s, parts.Train))
		return st.Encode()
	}()) {
		t.Error("the test part is not standardised by what is learnt from")
	}
	if _, _, _, _, err := datasets.Tabular(s, rows[:1], 1); err == nil {
		t.Error("one row is taken")
	}
}
