package tiles

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestAStreamEqualsRound(t *testing.T) {
	p := NewPlan(append(slices.Clone(mixedTensors), even(1100, 1000)), 1, true)
	rng := rand.New(rand.NewPCG(1, 2))
	v := Vector{Values: normal(rng, p.Len(), 1), Base: normal(rng, p.Len(), 1)}
	for _, r := range []Rounding{{}, {Step: 2, Seed: 7}, {Sparse: true}} {
		s := p.NewStream(v.Base, r)
		for part := range slices.Chunk(v.Values, 100_003) {
			s.Write(part)
		}
		if !slices.EqualFunc(must(s.Close()), must(p.Round(0, v, r)), bytes.Equal) {
			t.Errorf("%+v: the chunks differ", r)
		}
	}
	for _, values := range [][]float32{v.Values[1:], append(v.Values, make([]float32, Batch*Size)...)} {
		s := p.NewStream(v.Base, Rounding{})
		s.Write(values)
		if _, err := s.Close(); err == nil {
			t.Errorf("%d values were accepted for %d", len(values), p.Len())
		}
	}
}

func TestSparseTilesAreSmallAndKeepTheirValues(t *testing.T) {
	p := NewPlan([]Tensor{{Shape: []int{4 * Size}}}, 1, false)
	v := Vector{Values: make([]float32, p.Len())}
	copy(v.Values[Size+100:], normal(rand.New(rand.NewPCG(1, 2)), 64, 1))
	sparse := must(p.Round(0, v, Rounding{Sparse: true}))
	got := make([]float32, p.Len())
	want := make([]float32, p.Len())
	if p.Values(sparse, 0, got) != nil || p.Values(must(p.Round(0, v, Rounding{})), 0, want) != nil ||
		!slices.Equal(got, want) {
		t.Error("the values differ from those of packed tiles")
	}
	if size := len(slices.Concat(sparse...)); size > 2000 {
		t.Errorf("64 values take %d bytes", size)
	}
}
