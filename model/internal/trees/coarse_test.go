package trees

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func (r *run) coarsely() *run {
	r.Ensemble = r.Coarse()
	return r
}

func TestCoarseTreesDoNotDependOnWhoHoldsTheRows(t *testing.T) {
	for o, label := range objectives {
		all := draw(1, 600, label)
		one := start(t, o, 6, 12).coarsely().train(8, all)
		several := start(t, o, 6, 12).coarsely().train(8, all.rows(400, 600), all.rows(0, 1),
			all.rows(1, 400))
		exact := start(t, o, 6, 12).train(8, all)
		if !slices.Equal(one.params, several.params) || slices.Equal(one.params, exact.params) {
			t.Errorf("%T: three nodes have another model than one, or it is the exact one", o)
		}
	}
}

// Dithering is unbiased: even a gradient of a twentieth of a quantisation unit is preserved on
// average.
func TestDitherHasNoBias(t *testing.T) {
	const rows = 100_000
	e := start(t, Softmax(3), 2, 2).coarsely().Ensemble
	var w workspace
	b := binBlock{rows, make([]uint16, rows*len(defaults))}
	for i := range rows {
		b.column(0)[i], b.column(4)[i], b.column(5)[i] = uint16(i%50), uint16(i/50%50), uint16(i/2500)
	}
	w.hashRows(e, b, make([]float32, rows), 1)
	want := []gradPair{{G: 200, H: 199}, {G: -50_000, H: 11_000}, {G: 49_800, H: 11_100}}
	var sums [3]gradSums
	for _, hash := range w.hashes {
		row := slices.Clone(want)
		e.units.dither(row, hash)
		for k, d := range row {
			sums[k] = sums[k].plus(gradSums{float64(d.G) / rows, float64(d.H) / rows})
		}
	}
	for k, d := range want { // the standard error of each mean is at most 6.5
		if math.Abs(sums[k].g-float64(d.G)) > 20 || math.Abs(sums[k].h-float64(d.H)) > 20 {
			t.Errorf("%v becomes %v on average", d, sums[k])
		}
	}
}

// For any random plan of a step, the histograms fit in the vector, and the threshold of a merged
// cell separates the same bins as the cell boundary.
func TestMergedCellsFitAndKeepTheirThresholds(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 120 {
		s := Shape{Objective: Logistic{}, Trees: 20, Depth: 1 + rng.IntN(8), Bins: 2 + rng.IntN(254)}
		for range 1 + rng.IntN(60) {
			s.Inputs = append(s.Inputs, []Input{{255, true}, {255, true}, {2, true},
				{1 + rng.IntN(300), false}}[rng.IntN(4)])
		}
		s.Tails = 5 * rng.IntN(2)
		e := New(s).Coarse()
		params := make([]float32, e.ends[3])
		e.Init(params, rng.Uint64())
		p := e.model(params).plan()
		for level, histograms := range p.levels {
			for _, h := range histograms {
				if end := h.sentOffset + h.sentCells<<level; end > e.allCells {
					t.Fatalf("%+v: a histogram ends at cell %d of %d", s, end, e.allCells)
				}
				for bin := 1; s.Inputs[h.input].Ordered && bin <= s.Inputs[h.input].Bins; bin++ {
					cell := int(h.merge.binGroups().Cell(p.grouping[h.input].binGroups().Cell(uint16(bin))))
					if bin > p.threshold(h, cell) || cell > 1 && bin <= p.threshold(h, cell-1) {
						t.Fatalf("%+v: bin %d is not between the thresholds of its cell %d", h, bin, cell)
					}
				}
			}
		}
	}
}

// Identical rows get the same dither. In this test, 200 distinct rows occur 100 times each, and 2%
// of the labels are positive.
func TestCoarseTreesLearnFromRepeatedRows(t *testing.T) {
	chance := func(row []float32) float64 { return .005 + .06*truth(row[0] > 128 && row[4] > 128) }
	kinds, rng := draw(1, 200, mixed), rand.New(rand.NewPCG(1, 2))
	all := table{inputs: defaults, x: slices.Repeat(kinds.x, 100)}
	for row := range slices.Chunk(all.x, len(defaults)) {
		all.y = append(all.y, float32(truth(rng.Float64() < chance(row))))
	}
	loss := func(r *run) (mean float64) {
		for i, z := range r.train(20, all).predict(kinds.x) {
			p := chance(kinds.rows(i, i+1).x)
			mean += (math.Log1p(math.Exp(float64(z))) - p*float64(z)) / 200
		}
		return mean
	}
	exact, coarse := loss(start(t, Logistic{}, 4, 30)), loss(start(t, Logistic{}, 4, 30).coarsely())
	if coarse > 1.02*exact {
		t.Errorf("loss %v, and %v with exact histograms", coarse, exact)
	}
}

// One row in 500 is in each outermost bin, and is positive. So is 1 % of the other rows.
func TestTreesLearnBothTails(t *testing.T) {
	rng, all := rand.New(rand.NewPCG(1, 2)), table{inputs: []Input{{255, true}, {255, true}}}
	for i := range 20_000 {
		bin := 1 + (i%500*254+250)/499
		all.x = append(all.x, float32(bin), float32(1+rng.IntN(255)))
		all.y = append(all.y, float32(truth(bin == 1 || bin == 255 || rng.Float64() < .01)))
	}
	e := New(Shape{Inputs: all.inputs, Objective: Logistic{}, Trees: 30, Depth: 6, Bins: 32,
		Tails: 5, Rate: .12}).Coarse()
	r := &run{e, t, make([]float32, e.ends[3])}
	e.Init(r.params, 1)
	r.train(30, all)
	for bin, want := range map[float32]float64{1: 1, 2: 0, 254: 0, 255: 1} {
		p := 1 / (1 + math.Exp(-float64(r.predict([]float32{bin, 100})[0])))
		if math.Abs(p-want) > .3 {
			t.Errorf("bin %v: probability %.2f, want about %v", bin, p, want)
		}
	}
}
