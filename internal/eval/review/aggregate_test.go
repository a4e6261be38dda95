package review

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"choir.example/internal/eval"

	"google.golang.org/protobuf/proto"
)

var twoModels = Layout{labelled(`"kind":"numeric","max":9`), 2, true}

// judgedRow is a validation row with the losses of a candidate model and of the served model.
type judgedRow struct {
	band        int
	now, before float32
}

func ownOf(rows ...judgedRow) *NodeReview {
	o := &NodeReview{Ages: make([][Bands]eval.Sample, 2), Gains: make([]eval.Comparison, 1),
		Columns: make([]int64, ColumnsLen(twoModels.Schema))}
	for _, r := range rows {
		o.Rows[r.band]++
		o.Ages[0][r.band].Add(float64(r.now))
		o.Ages[1][r.band].Add(float64(r.before))
		o.Gains[0].Add(r.before, r.now)
	}
	return o
}

// inBands returns rows in these bands, with the losses 1 and 2.
func inBands(bands ...int) (rows []judgedRow) {
	for _, band := range bands {
		rows = append(rows, judgedRow{band, 1, 2})
	}
	return rows
}

// summed checks each node's scalars, and reads and checks their sum as coordinators do.
func summed(t *testing.T, minimum int64, nodes ...[]int64) *Review {
	t.Helper()
	sum, n := make([]int64, twoModels.Len()), int64(len(nodes))
	for _, scalars := range nodes {
		if err := twoModels.Check(scalars, 1); err != nil {
			t.Fatal(err)
		}
		for i, x := range scalars {
			sum[i] += x
		}
	}
	r := must(twoModels.Read(sum, n, minimum))
	if r == nil {
		return nil
	}
	if again := Of(r.Message()); !reflect.DeepEqual(again, r) {
		t.Fatalf("%+v comes back as %+v", r, again)
	}
	if err := r.Check(twoModels, n, minimum); err != nil {
		t.Fatal(err)
	}
	return r
}

func counts(ages []eval.Moments) map[int]int64 {
	all := map[int]int64{}
	for band, m := range ages {
		if m.Count > 0 {
			all[band] = m.Count
		}
	}
	return all
}

// Errors of a hundred-thousandth of the standard deviation keep their precision, and the largest
// errors do not overflow. Each node has the losses 1 and 3 against 2 and 8, multiplied by a scale.
func TestMomentsKeepTheirPrecision(t *testing.T) {
	for _, scale := range []float32{1e-10, 1e-4, 1, maxLoss / 8} {
		node := ownOf(slices.Repeat([]judgedRow{{24, scale, 2 * scale}, {24, 3 * scale, 8 * scale}},
			500)...).Scalars(false)
		r := summed(t, 3, node, node, node)
		unit := math.Ldexp(1, int(r.Exponent)) / float64(scale)
		for _, c := range []struct {
			eval.Moments
			mean, variance float64
		}{{r.Models[0].Ages[24], 2, 1}, {r.Models[1].Ages[24], 5, 9}, {r.Models[0].Gain, 3, 4}} {
			mean, variance := c.Mean()*unit, c.Variance()*unit*unit*2999/3000
			if math.Abs(mean/c.mean-1) > 1e-5 || math.Abs(variance/c.variance-1) > 1e-4 {
				t.Errorf("scale %v: mean %v and variance %v, want %+v", scale, mean, variance, c)
			}
		}
		if m := r.Models[0]; !m.Gain.Exceeds(20) || m.Nodes != 3 || m.WorseNodes != 0 || r.Nodes != 3 {
			t.Errorf("scale %v: %+v", scale, m)
		}
	}
}

func TestTheLargestFleetDoesNotOverflow(t *testing.T) {
	const nodes = 1 << 16
	o := ownOf()
	o.Rows[0], o.WindowRows, o.NewRows = math.MaxInt64, math.MaxInt64, math.MaxInt64
	worst := eval.Sample{Count: maxRows, Sum: maxRows * maxLoss,
		Squares: maxRows * maxLoss * maxLoss}
	o.Ages[0][0], o.Ages[1][0] = worst, eval.Sample{Count: maxRows}
	o.Gains[0] = eval.Comparison{Candidate: worst.Sum,
		Gain: eval.Sample{Count: maxRows, Sum: -worst.Sum, Squares: worst.Squares}}
	sum := o.Scalars(false)
	for i := range sum {
		sum[i] *= nodes
	}
	r := must(twoModels.Read(sum, nodes, 3))
	m := r.Models[0]
	if err := r.Check(twoModels, nodes, 3); err != nil || m.WorseNodes != nodes ||
		Of(r.Message()).Models[0].WorseRows != nodes*maxRows ||
		math.Ldexp(m.Gain.Mean(), int(r.Exponent)) != -maxLoss || r.Rows[0] != nodes*MaxCount {
		t.Errorf("%+v: %v", r, err)
	}
}

func TestNothingIsPublishedOfTooFewNodesOrRows(t *testing.T) {
	repeat := func(band, n int) []int { return slices.Repeat([]int{band}, n) }
	bands := slices.Concat(repeat(3, 1), repeat(8, 20), repeat(20, 3), repeat(24, 30))
	large := ownOf(inBands(bands...)...)
	small, empty := ownOf(inBands(15, 24)...), ownOf()
	if r := summed(t, 2, large.Scalars(false), empty.Scalars(false)); r != nil {
		t.Errorf("a review of one node: %+v", r)
	}
	for minimum, want := range map[int64]map[int]int64{
		1: {8: 21, 24: 35},  // a band needs at least ten rows
		2: {15: 22, 24: 34}, // and the newest band must cover enough nodes
	} {
		r := summed(t, minimum, large.Scalars(false), small.Scalars(false))
		if got := counts(r.Models[0].Ages); !reflect.DeepEqual(got, want) {
			t.Errorf("with at least %d nodes the bands have %v rows, want %v", minimum, got, want)
		}
	}
	small.Gains[0] = eval.Comparison{} // the node has no rows in the evaluation window
	if m := summed(t, 2, large.Scalars(false), small.Scalars(false)).Models[0]; m.Nodes != 0 ||
		m.Gain != (eval.Moments{}) {
		t.Errorf("the comparison of one node: %+v", m)
	}
}

func TestAMaskedReviewHasNoBandOfOneOrTwoRows(t *testing.T) {
	for _, c := range []struct {
		bands []int
		want  map[int]int64
	}{
		{[]int{2, 9, 14, 14, 20, 22, 22}, map[int]int64{14: 4, 22: 3}},
		{[]int{2, 9, 14, 20, 20, 20, 24}, map[int]int64{14: 3, 24: 4}},
		{[]int{2, 9}, map[int]int64{9: 2}}, // reveals no more than the node's evaluation does
	} {
		// Ten such nodes fill each band, so the leader does not merge any.
		r := summed(t, 3, slices.Repeat([][]int64{ownOf(inBands(c.bands...)...).Scalars(true)}, 10)...)
		got := counts(r.Models[1].Ages)
		for band := range got {
			got[band] /= 10
		}
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("rows in the bands %v become %v, want %v", c.bands, got, c.want)
		}
	}
}

func TestImpossibleReviewsOfANodeAreRefused(t *testing.T) {
	honest := ownOf(inBands(20, 24, 24)...).Scalars(false)
	for name, lie := range map[string]func(*totals){
		"two nodes":           func(t *totals) { t.reached[24].SetInt64(2) },
		"no node":             func(t *totals) { t.reached[20].SetInt64(0) },
		"a node without rows": func(t *totals) { t.reached[19].SetInt64(1) },
		"negative rows":       func(t *totals) { t.rows[3].SetInt64(-1) },
		"too many values":     func(t *totals) { t.columns[0].SetInt64(MaxCount + 1) },
		"too many rows":       func(t *totals) { t.ages[1][0].count.SetInt64(maxRows) },
		"a negative loss":     func(t *totals) { t.ages[0][24].sum.SetInt64(-1) },
		"a negative variance": func(t *totals) { t.ages[0][24].squares.SetInt64(1) },
		"a loss without rows": func(t *totals) { t.ages[0][0].sum.SetInt64(1) },
		"a huge gain":         func(t *totals) { t.gains[0].squares.SetBit(&t.gains[0].squares, 150, 1) },
		"gains of other rows": func(t *totals) { t.gains[0].count.SetInt64(4) },
		"two votes":           func(t *totals) { t.gains[0].worse.SetInt64(2) },
		"two voters":          func(t *totals) { t.gains[0].nodes.SetInt64(2) },
	} {
		numbers := must(twoModels.parse(honest, 1))
		lie(numbers)
		if twoModels.Check(numbers.scalars(), 1) == nil {
			t.Errorf("%s passes", name)
		}
	}
	if twoModels.Check(honest[1:], 1) == nil {
		t.Error("a short review passes")
	}
}

// Any values that pass the coordinator's input checks must add up to a review that the log accepts.
// Otherwise one node could prevent a round from closing.
func TestWhatPassesAddsUp(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	honest, passed := ownOf(inBands(9, 20, 20, 24, 24, 24)...).Scalars(false), 0
	odd := []int64{-1, 0, 1, 2, MaxDigit, -MaxDigit, MaxDigit + 1, math.MinInt64, math.MaxInt64}
	for range 2000 {
		changed := slices.Clone(honest)
		for range 1 + rng.IntN(2) {
			changed[rng.IntN(len(changed))] = odd[rng.IntN(len(odd))]
		}
		if twoModels.Check(changed, 1) == nil {
			summed(t, 2, honest, changed, changed)
			passed++
		}
	}
	if passed < 100 || passed > 1000 {
		t.Errorf("%d of 2000 changed reviews pass", passed)
	}
}

func TestImpossibleReviewsOfALeaderAreRefused(t *testing.T) {
	node := ownOf(inBands(slices.Repeat([]int{24}, 10)...)...).Scalars(false)
	honest, long := summed(t, 2, node, node, node).Message(), string(make([]byte, maxName+1))
	for name, lie := range map[string]func(*Review){
		"too few nodes":       func(r *Review) { r.Nodes = 1 },
		"too many nodes":      func(r *Review) { r.Nodes = 4 },
		"a missing model":     func(r *Review) { r.Models = r.Models[:1] },
		"a missing band":      func(r *Review) { r.Models[0].Ages = r.Models[0].Ages[1:] },
		"no rows":             func(r *Review) { r.Rows = nil },
		"negative rows":       func(r *Review) { r.NewRows = -1 },
		"a wild unit":         func(r *Review) { r.Exponent = 2000 },
		"many columns":        func(r *Review) { r.Columns = make([]Column, MaxColumns+1) },
		"a long name":         func(r *Review) { r.Columns = []Column{{Name: long}} },
		"squares that wrap":   func(r *Review) { r.Models[0].Ages[24].Squares = math.MaxInt64 },
		"a sum that wraps":    func(r *Review) { r.Models[0].Gain.Sum = math.MinInt64 },
		"one node's gain":     func(r *Review) { r.Models[0].Nodes = 1 },
		"more votes":          func(r *Review) { r.Models[0].WorseNodes = 4 },
		"rows without a vote": func(r *Review) { r.Models[0].WorseRows = 1 },
		"votes on the served": func(r *Review) { r.Models[1] = r.Models[0] },
	} {
		r := Of(proto.CloneOf(honest))
		lie(r)
		if r.Check(twoModels, 3, 2) == nil {
			t.Errorf("%s passes", name)
		}
	}
}
