package model

import (
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
)

// shop returns an untrained recommender for the given items, with a history length of two.
func shop(t *testing.T, h Head, items ...string) *Model {
	t.Helper()
	s := (&samples.Purchases{Items: items}).Schema(2)
	s.LabelColumn().Categories = items
	spec, err := h.Spec(DefaultArchitecture(s), s.Input(), s.Classes(), s.Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	m := &Model{Name: "shop", Variant: VariantFloat32, Schema: s, Network: compile(t, spec)}
	if m.Statistics, err = schemas.NewStatistics(s, []int64{3}); err != nil {
		t.Fatal(err)
	}
	m.Params = m.Network.Initial(1)
	return m
}

// Existing items keep their scores wherever new items are inserted into the catalogue. The
// exception is a mixture model, which normalises the scores by a larger sum.
func TestCarryOverKeepsScores(t *testing.T) {
	for how, slack := range map[string]float64{"counts": 1e-6, "neural": 1e-6, "both": .5} {
		old := shop(t, Head{Recommend: how}, "a", "b", "c")
		if old.Network.Pairs() > 0 {
			SetCounts(old.Network, old.Params,
				[]int32{0, 90, 9, 1, 0, 0, 9000, 0, 0, 0, 0, 9000, 0, 50, 0, 0})
		}
		want := make([]float32, 4)
		old.Predictor().Predict([]float32{1, 2}, want)
		for _, items := range [][]string{{"a", "b", "c", "x"}, {"x", "c", "a", "y", "b"}, {"c", "a", "b"}} {
			next := shop(t, Head{Recommend: how, Repeats: true}, items...)
			m, err := old.CarryOver(next.Schema, next.Network)
			if err == nil {
				_, err = m.Encode()
			}
			if err != nil || m.Network != next.Network {
				t.Fatalf("%s, %v: %v", how, items, err)
			}
			id := func(item string) int { return 1 + slices.Index(items, item) }
			got := make([]float32, len(items)+1)
			m.Predictor().Predict([]float32{float32(id("a")), float32(id("b"))}, got)
			for i, item := range []string{"a", "b", "c"} {
				if math.Abs(float64(got[id(item)]-want[i+1])) > slack {
					t.Errorf("%s, %v: scores %v, before %v", how, items, got, want)
				}
			}
		}
		smaller := shop(t, Head{Recommend: how}, "a", "b", "x")
		if m, err := old.CarryOver(smaller.Schema, smaller.Network); m != old || err != nil {
			t.Errorf("%s is carried over to a catalogue that lacks an item: %v", how, err)
		}
	}
}
