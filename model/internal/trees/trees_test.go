package trees

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/testutil/tier"
)

// table holds synthetic examples.
type table struct {
	inputs []Input
	x, y   []float32
}

// defaults describes the inputs: a number, a number with few distinct values, a category, an input
// without bins, and noise.
var defaults = []Input{{255, true}, {255, true}, {70, false}, {}, {255, true}, {255, true},
	{255, true}}

// draw returns rows with uniformly distributed bins, a tenth of them missing. The label function
// computes each row's label.
func draw(seed uint64, rows int, label func(row []float32, rng *rand.Rand) float64) table {
	t, rng := table{inputs: defaults}, rand.New(rand.NewPCG(seed, 0))
	for range rows {
		for i, in := range t.inputs {
			if i == 1 {
				in.Bins = 9
			}
			bin := 1 + rng.IntN(max(in.Bins, 1))
			t.x = append(t.x, float32(bin*min(rng.IntN(10), 1)))
		}
		t.y = append(t.y, float32(label(t.x[len(t.x)-len(t.inputs):], rng)))
	}
	return t
}

func (t table) rows(from, to int) table {
	return table{t.inputs, t.x[from*len(t.inputs) : to*len(t.inputs)], t.y[from:to]}
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func mixed(row []float32, rng *rand.Rand) float64 {
	return float64(row[0])/128 - 1 + truth(int(row[2])%3 == 0) - .5 + .3*rng.NormFloat64()
}

// objectives maps each objective to a suitable label function.
var objectives = map[Objective]func([]float32, *rand.Rand) float64{
	Logistic{}:       func(row []float32, rng *rand.Rand) float64 { return truth(mixed(row, rng) > 0) },
	Softmax(3):       func(row []float32, _ *rand.Rand) float64 { return float64(int(row[2]) % 3) },
	Softmax(10):      func(row []float32, _ *rand.Rand) float64 { return float64(row[1]) },
	Squared{}:        mixed,
	Interval(.1, .9): mixed,
}

// run holds a model that is being trained.
type run struct {
	*Ensemble
	t      testing.TB
	params []float32
}

func start(t testing.TB, o Objective, depth, trees int) *run {
	e := New(Shape{Inputs: defaults, Objective: o, Trees: trees, Depth: depth, Bins: 32, Rate: .2})
	r := &run{e, t, make([]float32, e.ends[3])}
	e.Init(r.params, 1)
	return r
}

func (r *run) prepare(tables ...table) (nodes []*Rows) {
	for _, t := range tables {
		rows, err := r.Prepare(t.x, t.y)
		if err != nil {
			r.t.Fatal(err)
		}
		nodes = append(nodes, rows)
	}
	return nodes
}

func (r *run) sum(nodes ...*Rows) []int64 {
	sum := make([]int64, r.Len())
	for _, rows := range nodes {
		vector, err := r.Contribute(r.params, rows)
		if err != nil || max(slices.Max(vector), -slices.Min(vector)) > 1<<23 {
			r.t.Fatalf("a coordinate is beyond 2^23, or %v", err)
		}
		for i, v := range vector {
			sum[i] += int64(v)
		}
	}
	return sum
}

func (r *run) train(steps int, tables ...table) *run {
	nodes := r.prepare(tables...)
	for range steps {
		r.Advance(r.params, r.sum(nodes...))
	}
	return r
}

func (r *run) predict(x []float32) []float32 {
	out := make([]float32, len(x)/len(r.Inputs)*r.outputs)
	r.NewPredictor(r.params).Predict(x, out)
	return out
}

// accuracy returns a classifier's fraction of correct predictions.
func (r *run) accuracy(t table) (share float64) {
	out := r.predict(t.x)
	for i, y := range t.y {
		row := out[i*r.outputs:][:r.outputs]
		answer := float64(slices.Index(row, slices.Max(row)))
		if r.outputs == 1 {
			answer = truth(row[0] > 0)
		}
		share += truth(answer == float64(y)) / float64(len(t.y))
	}
	return share
}

func TestTheModelDoesNotDependOnWhoHoldsTheRows(t *testing.T) {
	for o, label := range objectives {
		all := draw(1, 1000+blockRows*int(truth(o == Interval(.1, .9))), label)
		one := start(t, o, 4, 8).train(12, all) // the last steps refit the leaves
		several := start(t, o, 4, 8).train(12, all.rows(700, len(all.y)), all.rows(0, 1),
			all.rows(1, 700))
		if !slices.Equal(one.params, several.params) || wordAt(one.params[setWordsIndex]) == 0 {
			t.Errorf("%T: three nodes have another model than one, or it splits no categories", o)
		}
	}
}

// Cached per-row state never changes a node's vector, even after a missed round, a rollback or a
// refit.
func TestRememberedRowsGiveTheSameVector(t *testing.T) {
	all := draw(1, 300, mixed)
	r := start(t, Interval(.1, .9), 3, 14)
	parts := []table{all.rows(0, 100), all.rows(100, 300)}
	nodes, rng := r.prepare(parts...), rand.New(rand.NewPCG(1, 1))
	var past [][]float32
	for step := range 60 {
		present := nodes[rng.IntN(2):]
		if len(present) == 2 && !slices.Equal(r.sum(nodes...), r.sum(r.prepare(parts...)...)) {
			t.Fatalf("step %d: rows that remember give another vector", step)
		}
		r.Advance(r.params, r.sum(present...))
		past = append(past, slices.Clone(r.params))
		if step%7 == 6 {
			r.params = slices.Clone(past[step-3])
			for range 3 { // reach the same number of steps as before, with a different model
				r.Advance(r.params, r.sum(nodes[1]))
			}
		}
	}
}

func TestTheFirstTreeIsTheBaseRate(t *testing.T) {
	all := draw(1, 1000, mixed)
	clear(all.y)
	copy(all.y, []float32{1, 1, 1})
	for o, want := range map[Objective][]float64{ // half a row is added to each class
		Logistic{}: {math.Log(3.5 / 997.5)}, Squared{}: {.003},
		Softmax(3): {math.Log(997.5 / 1001.5), math.Log(3.5 / 1001.5), math.Log(.5 / 1001.5)},
	} {
		for k, got := range start(t, o, 3, 9).train(1, all).predict(all.rows(0, 1).x) {
			if math.Abs(float64(got)-want[k]) > 1e-2*math.Abs(want[k]) {
				t.Errorf("%T: output %d is %v, want %v", o, k, got, want[k])
			}
		}
	}
}

func TestEachStepFinishesATree(t *testing.T) {
	all, r, before := draw(1, 500, mixed), start(t, Squared{}, 6, 20), math.Inf(1)
	for step := range 10 {
		loss := 0.0
		for i, z := range r.train(1, all).predict(all.x) {
			loss += float64((z - all.y[i]) * (z - all.y[i]))
		}
		if loss > .999*before {
			t.Errorf("step %d: loss %v after %v", step+1, loss, before)
		}
		before = loss
	}
}

// Each label depends on a single split, so decision stumps can learn it.
func TestWhatOneSplitCanTell(t *testing.T) {
	for name, yes := range map[string]func(row []float32) bool{
		"a set of categories":       func(row []float32) bool { return int(row[2])%3 == 0 },
		"missing with high values":  func(row []float32) bool { return row[0] == 0 || row[0] > 200 },
		"missing with low values":   func(row []float32) bool { return row[0] < 70 },
		"missing alone":             func(row []float32) bool { return row[0] == 0 },
		"a number with few values":  func(row []float32) bool { return row[1] > 4 },
		"the lowest bin of 255 too": func(row []float32) bool { return row[0] < 2 },
	} {
		label := func(row []float32, _ *rand.Rand) float64 { return truth(yes(row)) }
		got := start(t, Logistic{}, 1, 20).train(12, draw(1, 1500, label)).accuracy(draw(2, 1500, label))
		if got < .99 {
			t.Errorf("%s: accuracy %v", name, got)
		}
	}
}

func TestClassesAreLearnt(t *testing.T) {
	for _, o := range []Softmax{3, 10} { // splits of ten classes are searched in groups
		r := start(t, o, 4, 20).train(20, draw(1, 1500, objectives[o]))
		if got := r.accuracy(draw(2, 500, objectives[o])); got < .99 {
			t.Errorf("%d classes: accuracy %v", o, got)
		}
	}
}

func TestFortyRowsAreEnough(t *testing.T) {
	label := func(row []float32, _ *rand.Rand) float64 { return truth(row[0] > 128) }
	r := start(t, Logistic{}, 6, 30).train(30, draw(1, 40, label))
	if got := r.accuracy(draw(2, 500, label)); got < .9 {
		t.Errorf("accuracy %v", got)
	}
}

// 0.3% of the labels are positive: 2% of those above bin 220, and 0.05% of those below.
func TestRareLabelsStayCalibrated(t *testing.T) {
	all := draw(1, 20_000, func(row []float32, rng *rand.Rand) float64 {
		return truth(rng.Float64() < .0005+.0195*truth(row[0] > 220))
	})
	var said, happened [2]float64
	for i, z := range start(t, Logistic{}, 3, 30).train(30, all).predict(all.x) {
		high := int(truth(all.x[i*len(defaults)] > 220))
		said[high] += 1 / (1 + math.Exp(-float64(z)))
		happened[high] += float64(all.y[i])
	}
	if math.Abs(said[0]-happened[0]) > 6 || math.Abs(said[1]-happened[1]) > 6 {
		t.Errorf("it expects %.1f positives, and there are %v", said, happened)
	}
}

// The noise is skewed, and four times as wide above bin 128.
func TestIntervalsHoldTheirShare(t *testing.T) {
	label := func(row []float32, rng *rand.Rand) float64 {
		return float64(row[1])/5 - 1 + (.1+.3*truth(row[0] > 128))*rng.ExpFloat64()
	}
	held := draw(2, 4000, label)
	out := start(t, Interval(.1, .9), 3, 50).train(50, draw(1, 5000, label)).predict(held.x)
	var rows, width [2]float64
	var below, above float64
	for i, y := range held.y {
		wide := int(truth(held.x[i*len(defaults)] > 128))
		rows[wide]++
		width[wide] += float64(out[3*i+2] - out[3*i+1])
		below += truth(y < out[3*i+1]) / float64(len(held.y))
		above += truth(y > out[3*i+2]) / float64(len(held.y))
	}
	if math.Abs(below-.1) > .03 || math.Abs(above-.1) > .03 {
		t.Errorf("%.3f of new rows are below and %.3f above, want 0.1 each", below, above)
	}
	if ratio := width[1] / rows[1] / (width[0] / rows[0]); ratio < 2 {
		t.Errorf("intervals are %.1f times as wide where the noise is", ratio)
	}
}

func TestMarksChooseTheCalibrationRows(t *testing.T) {
	e := New(Shape{Inputs: []Input{{64, false}, {65, false}}, Objective: Interval(.1, .9), Depth: 1})
	rows, err := e.Prepare([]float32{1, 1, 1, 1}, []float32{0, 0})
	if err != nil {
		t.Fatal(err)
	}
	rows.Reserve(&[]bool{false, true, false}, 1)
	if !rows.heldOut[0] || rows.heldOut[1] {
		t.Errorf("held out: %v", rows.heldOut)
	}
}

// If there are few distinct rows, none are held out for calibration, because all copies of a row
// would be held out together.
func TestFewKindsOfRowsAreAllFitted(t *testing.T) {
	for bins, want := range map[int]bool{64: false, 65: true} {
		e := New(Shape{Inputs: []Input{{64, false}, {bins, false}}, Objective: Interval(.1, .9),
			Depth: 1})
		if got := e.calibrationRows([]float32{1, 1}, []float32{0}) != nil; got != want {
			t.Errorf("64 × %d categories: rows are held out: %v", bins, got)
		}
	}
}

// A node has at most 2^20 rows. In this test they all fall into one histogram cell, and each label
// is seven standard deviations from the prediction.
func TestTheLargestNodeFitsAVector(t *testing.T) {
	const rows = 1 << 20
	e := New(Shape{Inputs: []Input{{2, false}}, Objective: Squared{}, Trees: 9, Depth: 1, Bins: 2})
	r := &run{e, t, make([]float32, e.ends[3])}
	all := table{x: make([]float32, rows), y: slices.Repeat([]float32{7}, rows)}
	cell := make([]gradSums, 1)
	summedVector(r.sum(r.prepare(all)...)).read(cell, e.histogramsOffset(),
		fixedPointOne>>histogramShift, 1)
	if cell[0] != (gradSums{-7 * rows, rows}) {
		t.Errorf("sums %v", cell)
	}
	classes := New(Shape{Inputs: e.Inputs, Objective: Logistic{}, Trees: 9, Depth: 1, Bins: 2})
	c := &run{classes, t, make([]float32, classes.ends[3])}
	all.y = slices.Repeat([]float32{1}, rows)
	summedVector(c.sum(c.prepare(all)...)).read(cell, classes.histogramsOffset(),
		fixedPointOne>>histogramShift, fixedPointOne>>histogramShift)
	if cell[0].g != -rows/2 || math.Abs(cell[0].h/rows-.25) > 1e-3 {
		t.Errorf("sums of classes %v", cell)
	}
	all.y = slices.Repeat([]float32{60}, rows)
	if _, err := e.Contribute(r.params, r.prepare(all)[0]); err != errTooLarge {
		t.Errorf("sums beyond a vector: %v", err)
	}
}

func TestPrepareRefusesWhatIsNoBinOrTarget(t *testing.T) {
	r := start(t, Softmax(3), 2, 9)
	for _, bad := range []float32{-1, .5, 71, 1 << 16, float32(math.NaN())} {
		x, y := draw(1, 3, objectives[Softmax(3)]), draw(1, 3, objectives[Softmax(3)])
		x.x[2], y.y[1] = bad, bad
		for _, all := range []table{x, y} {
			if _, err := r.Prepare(all.x, all.y); err == nil {
				t.Errorf("%v is accepted", bad)
			}
		}
	}
}

// sameInBatches fails the test unless batch prediction, single-row prediction and training all
// compute the same outputs.
func (r *run) sameInBatches(all table) {
	r.t.Helper()
	rows, batch := r.prepare(all)[0], r.predict(all.x)
	r.sum(rows)
	var single []float32
	for i := range all.y {
		single = append(single, r.predict(all.rows(i, i+1).x)...)
	}
	if !slices.Equal(batch, single) || !slices.Equal(batch, rows.outputs) ||
		slices.ContainsFunc(batch, func(z float32) bool { return z-z != 0 }) {
		r.t.Fatalf("%T: outputs differ, or are not finite", r.Objective)
	}
}

func TestBatchesAndSingleRowsAgree(t *testing.T) {
	tier.Long.Require(t)
	for _, depth := range []int{1, MaxDepth} {
		for o, label := range objectives {
			start(t, o, depth, 20).train(depth+3, draw(1, 200, label)).sameInBatches(draw(2, 131, label))
		}
	}
}

func TestAnySumGivesAModel(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for o, label := range objectives {
		r := start(t, o, 3, 6)
		for step := range 12 {
			sum := make([]int64, r.Len())
			for i := range sum {
				sum[i] = (rng.Int64N(1<<40) - 1<<39*int64(step%2)) >> rng.IntN(60) * int64(step%5)
			}
			r.Advance(r.params, sum)
			r.sameInBatches(draw(1, 20, label))
		}
	}
}

// A model file may contain any finite numbers, so any parameters must work as a model.
func TestAnyParametersAreAModel(t *testing.T) {
	rng, all := rand.New(rand.NewPCG(1, 1)), draw(1, 20, mixed)
	for range 150 {
		r := start(t, Squared{}, 3, 6)
		for i := range r.params {
			r.params[i] = float32(rng.Int64N(1<<rng.IntN(34))*int64(rng.IntN(4)-1)) /
				float32(1+rng.IntN(9)/8)
		}
		r.sameInBatches(all)
		r.train(2, all)
	}
}

// For an unknown input, the prediction is roughly the mean over all of its values. For a missing
// input, it is the value learnt from rows where the input was missing.
func TestUnknownIsNotMissing(t *testing.T) {
	all := draw(1, 2000, func(row []float32, _ *rand.Rand) float64 {
		return truth(row[0] == 0 || row[0] > 170) // true for 40% of the rows
	})
	r, row := start(t, Squared{}, 2, 40).train(40, all), all.rows(0, 1).x
	for bin, want := range map[float32]float64{0: 1, 9: 0, float32(math.NaN()): .4} {
		row[0] = bin
		if math.Abs(float64(r.predict(row)[0])-want) > .1 {
			t.Errorf("bin %v gives %v, want %v", bin, r.predict(row), want)
		}
	}
}

func TestVectorsAreBoundedForWideTables(t *testing.T) {
	e := New(Shape{Inputs: slices.Repeat([]Input{{255, true}}, MaxInputs), Objective: Logistic{},
		Trees: 9, Depth: 6, Bins: 32})
	if e.Len() > 1<<20 {
		t.Errorf("%d coordinates", e.Len())
	}
}

func TestLog(t *testing.T) {
	for x := -29.9; x < 30; x += .37 {
		if math.Abs(log(math.Exp(x))-x) > 1e-12 {
			t.Errorf("log(exp(%v)) is %v", x, log(math.Exp(x)))
		}
	}
}
