package trees

import (
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/kernel"
)

// Joint histograms give the same sums as adding each row to each histogram. The largest category
// has more cells at the deepest levels than the kernel can address.
func TestHistogramsAreTheSumsOfTheirRows(t *testing.T) {
	inputs := []Input{{MaxBins, true}, {3, false}, {}, {20, true}, {MaxCategories, false}}
	e := New(Shape{Inputs: inputs, Objective: Softmax(2), Trees: 20, Depth: MaxDepth,
		Bins: 32, Tails: 5})
	params := make([]float32, e.ends[3])
	rng := rand.New(rand.NewPCG(1, 1))
	for seed, rows := range []int{1, 100, 3001, blockRows} {
		e.Init(params, uint64(seed))
		s := e.newStepAccumulator(params)
		b := binBlock{rows, make([]uint16, rows*len(inputs))}
		for i := range b.bins {
			b.bins[i] = uint16(rng.IntN(inputs[i/rows].Bins + 1))
		}
		var places nodePlaces
		for level := range places {
			for range rows {
				places[level] = append(places[level], uint8(rng.IntN(1<<level)))
			}
		}
		for range e.splitGradients * rows {
			s.w.pairs = append(s.w.pairs, int64(rng.Uint64()))
		}
		want := make([]int64, e.countedCells()+kernel.HistogramCells)
		for level, histograms := range s.p.levels {
			for _, h := range histograms {
				for i, pair := range s.w.pairs {
					k, row := i/rows, i%rows
					cell := b.column(h.input)[row]
					if h.input == 0 {
						cell = s.p.grouping[0].binGroups().Cell(cell)
					}
					want[h.offset+(k<<level+int(places[level][row]))*h.cells+int(cell)] += pair
				}
			}
		}
		s.w.addHistograms(e, &s.p, b, &places)
		if !slices.Equal(s.w.histograms, want) {
			t.Errorf("%d rows: the histograms are wrong, or the joint one was not cleared", rows)
		}
	}
}

// The quick test of an input never rejects a threshold that the full search accepts, and does
// reject an input whose best gain is slightly too low.
func TestMayExceedAgreesWithTheGain(t *testing.T) {
	r := start(t, Logistic{}, 2, 2)
	s := &splitSearch{paramView: r.model(r.params), shrink: 3, minWeight: 2}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		s.sums[0], s.all = nil, sideSums{}
		for range 10 {
			cell := gradSums{rng.NormFloat64(), 1 + rng.Float64()}
			s.sums[0] = append(s.sums[0], cell)
			s.all[0].h += cell.h
		}
		best := 0.
		for _, side := range []sideSums{{}, {s.sums[0][0]}} {
			for cell := 1; cell < 10; cell++ {
				s.addCell(&side, cell)
				best = max(best, s.gain(&side))
			}
		}
		if !s.mayExceed(best*(1-1e-15)) || s.mayExceed(best*1.001) {
			t.Fatalf("cells %v with the best gain %v are misjudged", s.sums[0], best)
		}
	}
}

func BenchmarkStep(b *testing.B) {
	r := start(b, Logistic{}, 6, 1000)
	rows := r.prepare(draw(1, 200_000, objectives[Logistic{}]))
	for b.Loop() {
		r.Advance(r.params, r.sum(rows...))
	}
}
