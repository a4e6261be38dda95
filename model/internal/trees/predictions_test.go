package trees

import (
	"fmt"
	"math"
	"slices"
	"testing"
)

func TestCachedPredictionsMatchUncachedOnes(t *testing.T) {
	for o, label := range objectives {
		r, all := start(t, o, 3, 8), draw(1, 300, label)
		p, unknown := r.NewPredictions(), draw(2, 9, label)
		unknown.x[0] = float32(math.NaN())
		batches := []table{all.rows(0, 130), all.rows(130, 132), unknown}
		compare := func(when string) {
			p.Begin()
			for i, b := range batches {
				got := make([]float32, len(b.y)*r.outputs)
				p.Predict(r.params, b.x, got)
				if !slices.Equal(got, r.predict(b.x)) {
					t.Fatalf("%T, %s: batch %d differs", o, when, i)
				}
			}
		}
		early := slices.Clone(r.train(3, all).params)
		for range 8 { // the last steps refit leaves
			r.train(1, all)
			compare("next step")
		}
		copy(r.params, early)
		compare("rollback")
		r.Init(r.params, 2)
		r.train(6, draw(3, 300, label))
		m := r.model(r.params)
		m.state[setWordsIndex] = 0
		compare("another model")
		clear(m.sets)
		compare("other category sets")
		batches = []table{all.rows(1, 131)}
		compare("other rows")
		p.Begin()
		if len(p.batches) != 1 {
			t.Errorf("%d batches are cached, want 1", len(p.batches))
		}
	}
}

func TestCachedTreesAreNotEvaluatedAgain(t *testing.T) {
	all := draw(1, 100, mixed)
	r := start(t, Squared{}, 3, 20).train(5, all)
	p, out := r.NewPredictions(), make([]float32, len(all.y))
	p.Predict(r.params, all.x, out)
	p.batches[0].outputs[0] = 1e9
	p.Begin()
	p.Predict(r.train(1, all).params, all.x, out)
	if out[0] != 1e9 {
		t.Error("the prediction did not start from the cached output")
	}
}

// BenchmarkRound measures validation, the update and the server's step, for ensembles of several
// sizes. Each iteration adds a tree, so run it with -benchtime 50x.
func BenchmarkRound(b *testing.B) {
	for _, trees := range []int{10, 100, 900} {
		b.Run(fmt.Sprint("trees=", trees), func(b *testing.B) {
			r, validation := start(b, Squared{}, 6, 10_000), draw(2, 2000, mixed)
			rows, p := r.prepare(draw(1, 8000, mixed)), r.NewPredictions()
			out := make([]float32, len(validation.y))
			round := func() {
				p.Begin()
				p.Predict(r.params, validation.x, out)
				r.Advance(r.params, r.sum(rows...))
			}
			for range trees {
				round()
			}
			for b.Loop() {
				round()
			}
		})
	}
}
