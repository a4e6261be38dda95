package eval

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"
)

var (
	nan32 = float32(math.NaN())
	inf32 = float32(math.Inf(1))
)

// TestEvaluateByHand evaluates one example at a time and checks all counts. A logit z belongs to
// bin ⌊512·(1 + z/(1+|z|))⌋.
func TestEvaluateByHand(t *testing.T) {
	nats := func(v float64) int64 { return int64(math.RoundToEven(v * LossUnit)) }
	for _, c := range []struct {
		logit, label float32
		correct      int64
		loss         int64
		bin          int
	}{
		{0, 0, 1, nats(math.Ln2), 512}, // a probability of one half is not positive
		{0, 1, 0, nats(math.Ln2), 512},
		{-1e-9, 0, 1, nats(math.Ln2), 511},
		{1, 1, 1, nats(math.Log(1 + math.Exp(-1))), 768}, // 512 · 3/2
		{-1, 1, 0, nats(math.Log(1 + math.Exp(1))), 256},
		{3, 1, 1, nats(math.Log(1 + math.Exp(-3))), 896}, // 512 · 7/4
		{3, 0, 0, nats(math.Log(1 + math.Exp(3))), 896},
		{-3, 1, 0, nats(math.Log(1 + math.Exp(3))), 128},
		{1. / 510, 1, 1, nats(math.Log(1 + math.Exp(-1./510))), 513}, // the next bin begins at 1/511
		{1. / 512, 1, 1, nats(math.Log(1 + math.Exp(-1./512))), 512},
		{-511, 0, 1, 0, 1},
		{-512, 0, 1, 0, 0},
		{511, 1, 1, 0, 1023},
		{50, 0, 0, 50 * LossUnit, 1013},
		{100, 0, 0, 64 * LossUnit, 1018}, // the maximum loss of one example
		{-100, 0, 1, 0, 5},
		{3e38, 1, 1, 0, 1023},
		{-3e38, 0, 1, 0, 0},
		{inf32, 1, 1, 0, 1023},
		{inf32, 0, 0, 64 * LossUnit, 1023},
		{-inf32, 1, 0, 64 * LossUnit, 0},
		{nan32, 1, 0, 64 * LossUnit, 0}, // NaN is as wrong as possible for both labels
		{nan32, 0, 0, 64 * LossUnit, 1023},
	} {
		t.Run(fmt.Sprintf("logit %v, label %v", c.logit, c.label), func(t *testing.T) {
			e := Measure([]float32{c.logit}, 1, []float32{c.label})
			if e.Examples != 1 || e.Correct != c.correct || max(e.Loss-c.loss, c.loss-e.Loss) > 1 {
				t.Errorf("%d examples, %d correct, loss %d; want 1, %d, %d",
					e.Examples, e.Correct, e.Loss, c.correct, c.loss)
			}
			own, other := e.Negatives, e.Positives
			if c.label == 1 {
				own, other = other, own
			}
			if i := slices.Index(own, 1); i != c.bin || slices.Max(other) != 0 || len(own) != Bins {
				t.Errorf("bin %d, want %d", i, c.bin)
			}
		})
	}
}

// TestBinsAreInOrder checks that a larger logit is never in a lower bin, that neighbouring floats
// near 0 are at most one bin apart, and that the negative logits give the mirrored histogram,
// except at the edges of bins.
func TestBinsAreInOrder(t *testing.T) {
	last := 0
	for i := -600_000; i <= 600_000; i++ {
		z := float64(i) / 1000
		bin := Bin(z)
		if bin < last || bin > last+1 {
			t.Fatalf("logit %v is in bin %d, the one before in %d", z, bin, last)
		}
		// a bin includes its lower edge
		if mirror := Bins - 1 - Bin(-z); mirror != bin && mirror != bin-1 {
			t.Fatalf("logit %v is in bin %d, its negative in %d", z, bin, Bin(-z))
		}
		last = bin
	}
	if last != Bins-1 || Bin(math.MaxFloat64) != Bins-1 || Bin(-math.MaxFloat64) != 0 {
		t.Errorf("the last bin is %d", last)
	}
}

func TestEvaluationOfNothing(t *testing.T) {
	e := Measure(nil, 1, nil)
	if e.Examples != 0 || e.Positives != nil || e.Negatives != nil {
		t.Errorf("no examples give %+v", e)
	}
	if e.AUC() != .5 || e.AUCMillionths() != 500_000 || e.Accuracy() != 0 || e.MeanLoss() != 0 {
		t.Errorf("no examples: AUC %v, %d, accuracy %v, loss %v", e.AUC(), e.AUCMillionths(),
			e.Accuracy(), e.MeanLoss())
	}
}

// TestEvaluationsAddUp checks that the evaluations of parts add up to the same bits as the
// evaluation of the whole, also if some parts are empty.
func TestEvaluationsAddUp(t *testing.T) {
	z, y := scores(rand.New(rand.NewPCG(2, 2)), 500)
	for i := range z {
		z[i] *= 6
	}
	whole := Measure(z, 1, y)
	var sum Evaluation
	for _, cut := range [][2]int{{400, 500}, {0, 0}, {0, 1}, {1, 400}} {
		sum.Add(Measure(z[cut[0]:cut[1]], 1, y[cut[0]:cut[1]]))
	}
	if fmt.Sprint(sum) != fmt.Sprint(whole) {
		t.Errorf("parts add up to %+v, want %+v", sum, whole)
	}
	part := Measure(z[:5], 1, y[:5])
	before := fmt.Sprint(part)
	var other Evaluation
	other.Add(part)
	other.Add(whole)
	if fmt.Sprint(part) != before {
		t.Error("adding changes the evaluation that was added")
	}
}

// scores returns n scores on a coarse grid, so that some are tied, and labels that are weakly
// correlated with them.
func scores(rng *rand.Rand, n int) (z, y []float32) {
	z, y = make([]float32, n), make([]float32, n)
	for i := range z {
		z[i] = float32(math.Round(rng.NormFloat64()*8) / 8)
		if rng.Float64() < Probability(z[i]) {
			y[i] = 1
		}
	}
	return z, y
}

// pairs computes the AUC by comparing each positive with each negative.
func pairs(z, y []float32) float64 {
	won, n := 0.0, 0.0
	for i := range z {
		for j := range z {
			if y[i] != 1 || y[j] != 0 {
				continue
			}
			n++
			switch a, b := z[i], z[j]; {
			case a != a || b != b: // a pair with a NaN counts as wrong
			case a > b:
				won++
			case a == b:
				won += .5
			}
		}
	}
	return won / n
}

func TestAUC(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 3))
	for range 30 {
		z, y := scores(rng, 2+rng.IntN(200))
		y[0], y[1] = 0, 1
		if got, want := AUC(z, y), pairs(z, y); math.Abs(got-want) > 1e-12 {
			t.Fatalf("%d scores: AUC %v, want %v", len(z), got, want)
		}
	}
	for _, c := range []struct {
		name string
		z, y []float32
		want float64
	}{
		{"right", []float32{1, 2, 3}, []float32{0, 1, 1}, 1},
		{"reversed", []float32{3, 2, 1}, []float32{0, 1, 1}, 0},
		{"all tied", []float32{2, 2, 2}, []float32{0, 1, 1}, .5},
		{"signed zeros tie", []float32{0, float32(math.Copysign(0, -1))}, []float32{0, 1}, .5},
		{"infinities", []float32{-inf32, inf32, inf32}, []float32{0, 1, 0}, .75},
		{"all NaN", []float32{nan32, nan32, nan32, nan32}, []float32{0, 1, 0, 1}, 0},
		{"NaN positive", []float32{0, nan32, 1}, []float32{0, 1, 1}, .5},
		{"NaN negative", []float32{0, nan32, 1}, []float32{0, 0, 1}, .5},
	} {
		if got := AUC(c.z, c.y); got != c.want {
			t.Errorf("%s: AUC %v, want %v", c.name, got, c.want)
		}
		if c.want != .5 && pairs(c.z, c.y) != c.want {
			t.Errorf("%s: all pairs say %v", c.name, pairs(c.z, c.y))
		}
	}
}

// TestHistogramAUC uses scores on bin edges, where a histogram loses no information. Both ways of
// computing the AUC must then agree up to rounding, even with NaNs.
func TestHistogramAUC(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 4))
	for range 30 {
		z, y := scores(rng, 2+rng.IntN(200))
		y[0], y[1] = 0, 1
		if rng.IntN(2) == 0 {
			z[rng.IntN(len(z))] = nan32
		}
		e := Measure(z, 1, y)
		want := pairs(z, y)
		if got := e.AUC(); math.Abs(got-want) > 1e-12 || math.Abs(AUC(z, y)-want) > 1e-12 {
			t.Fatalf("%d scores: AUC %v and exact %v, want %v", len(z), got, AUC(z, y), want)
		}
		if got := e.AUCMillionths(); got != int64(math.Floor(want*1e6+1e-9)) {
			t.Fatalf("%d scores: %d millionths, want %v", len(z), got, want*1e6)
		}
	}
	for _, y := range [][]float32{{0, 0}, {1, 1}} {
		e := Measure([]float32{1, -1}, 1, y)
		if e.AUC() != .5 || e.AUCMillionths() != 500_000 || LossOfAUCWithin(e, e, 1_000_000) {
			t.Errorf("labels %v alone: AUC %v, within any gate %v", y, e.AUC(),
				LossOfAUCWithin(e, e, 1_000_000))
		}
	}
}

// histogram returns an evaluation with the given counts in its first bins.
func histogram(positives, negatives []int64) Evaluation {
	e := Evaluation{Positives: make([]int64, Bins), Negatives: make([]int64, Bins)}
	copy(e.Positives, positives)
	copy(e.Negatives, negatives)
	return e
}

// TestGate checks that the gate's decision is exact, even with counts for which float64 or a
// product in int64 would not be enough.
func TestGate(t *testing.T) {
	const many = 1 << 40
	right := histogram([]int64{0, many}, []int64{many, 0})
	for _, c := range []struct {
		name   string
		e      Evaluation
		ppm    int64
		within bool
	}{
		{"as good", right, 0, true},
		{"one pair tied in 2^80", histogram([]int64{1, many - 1}, []int64{many, 0}), 0, false},
		{"half the pairs, gate at the half", histogram([]int64{many}, []int64{many}), 500_000, true},
		{"half the pairs, gate below the half", histogram([]int64{many}, []int64{many}), 499_999, false},
		{"no positives", histogram(nil, []int64{1}), 1_000_000, false},
		{"no negatives", histogram([]int64{1}, nil), 1_000_000, false},
		{"nothing", Evaluation{}, 1_000_000, false},
	} {
		if got := LossOfAUCWithin(right, c.e, c.ppm); got != c.within {
			t.Errorf("%s: within %d millionths is %v", c.name, c.ppm, got)
		}
	}
	if !LossOfAUCWithin(histogram([]int64{1}, []int64{1}), right, 0) {
		t.Error("a better model is refused")
	}
	rng := rand.New(rand.NewPCG(5, 5))
	for range 200 {
		var h [4][]int64
		for i := range h {
			for range 4 {
				h[i] = append(h[i], 1+rng.Int64N(9))
			}
		}
		ref, e, ppm := histogram(h[0], h[1]), histogram(h[2], h[3]), rng.Int64N(400_000)
		loss := new(big.Rat).Sub(auc(h[0], h[1]), auc(h[2], h[3]))
		if want := loss.Cmp(big.NewRat(ppm, 1_000_000)) <= 0; LossOfAUCWithin(ref, e, ppm) != want {
			t.Fatalf("loss %v within %d millionths: want %v", loss, ppm, want)
		}
	}
}

// auc computes the exact AUC of two small histograms with rational numbers.
func auc(positives, negatives []int64) *big.Rat {
	var twice, n int64
	for i, p := range positives {
		for j, q := range negatives {
			n += p * q
			switch {
			case i > j:
				twice += 2 * p * q
			case i == j:
				twice += p * q
			}
		}
	}
	return big.NewRat(twice, 2*n)
}
