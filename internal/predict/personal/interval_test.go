package personal

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/task"
)

// depot is a node whose release predicts a value and an 80 % interval from the column x0.
type depot struct {
	*world
	answer func(x float64) (value, low, high float64) // the release, in the label's unit
	truth  func(x float64) float64
}

func newDepot(t *testing.T, seed uint64) *depot {
	w := newWorld(t, seed, 1, model.WindowOutputs, number)
	spec := w.release.Network.Spec()
	spec.Loss = model.WindowLoss(.1, .9)
	var err error
	w.release.Network, err = spec.Compile()
	must(t, err)
	return &depot{world: w, answer: func(x float64) (_, _, _ float64) { return x, x - 1, x + 1 }}
}

func (d *depot) Predict(x, outputs []float32) {
	shift, scale := d.release.Statistics.TargetScale()
	for i := range len(outputs) / model.WindowOutputs {
		value, low, high := d.answer(float64(x[2*i]))
		for k, v := range []float64{value, low, high} {
			outputs[i*model.WindowOutputs+k] = float32((v - shift) / scale)
		}
	}
}

func (d *depot) draw(n int) []schemas.Row {
	rows := d.rows(n, usual)
	for _, row := range rows {
		row[2] = min(max(d.truth(row[0]), -20), 20)
	}
	return rows
}

func (d *depot) adapt(t *testing.T, training, validation int) *Model {
	m, err := Adapt(t.Context(), d.release, d, d.draw(training), d.draw(validation))
	must(t, err)
	return m
}

// served returns the coverage and the mean width of the intervals on fresh rows.
func (d *depot) served(t *testing.T, adjust func([]schemas.Row, []float32)) (_, width float64) {
	labelTask, err := task.OfModel(d.release)
	must(t, err)
	var sums model.Evaluation
	eachBatch(d.release, d, d.draw(5000), new([]float32), func(rows []schemas.Row, out, y []float32) {
		if adjust != nil {
			adjust(rows, out)
		}
		sums.Add(labelTask.Measure(out, y))
	})
	values := task.Values(labelTask, &sums)
	return float64(values[2]) / 1e6, float64(values[3]) / 1e6
}

// Coverage that is calibrated on 200 rows has a standard deviation of 2.8 points, so about one node
// in 200 misses the range of 72 to 88 % by chance. The test therefore allows two of its 48
// nodes to miss it; more would do so once in 400 seeds.
func TestNodesCoverAsPromised(t *testing.T) {
	tier.Long.Require(t)
	noises := []func(r *rand.Rand, x float64) float64{
		func(r *rand.Rand, _ float64) float64 { return r.NormFloat64() },
		func(r *rand.Rand, _ float64) float64 { return math.Exp(r.NormFloat64())/2 - .8 },
		func(r *rand.Rand, x float64) float64 { return math.Exp(x/2) * r.NormFloat64() },
	}
	var nodes, outside uint64
	var sum, lowest, highest float64 = 0, 1, 0
	for kind, noise := range noises {
		for _, spread := range []float64{.05, .3, 1, 4, .02, .1, .6, 2} {
			for _, slope := range []float64{1, -2} { // the release's value is right, or far off
				nodes++
				d := newDepot(t, nodes)
				d.truth = func(x float64) float64 { return slope*x + spread*noise(d.rng, x) }
				m := d.adapt(t, 800, 200)
				got, _ := d.served(t, m.Adjust)
				if got < .72 || got > .88 || !m.Calibrated() {
					outside++
					t.Logf("noise %d, spread %v, slope %v: coverage %.3f", kind, spread, slope, got)
				}
				shared, _ := d.served(t, nil)
				sum, lowest, highest = sum+got, min(lowest, shared), max(highest, shared)
			}
		}
	}
	mean := sum / float64(nodes)
	if outside > 2 || math.Abs(mean-.8) > .015 || lowest > .55 || highest < .99 {
		t.Errorf("%d nodes are outside, and the mean is %.3f; the release covers %.3f to %.3f",
			outside, mean, lowest, highest)
	}
}

func TestOddIntervalsAndLabelsAreCalibrated(t *testing.T) {
	type answer = func(x float64) (_, _, _ float64)
	around := func(low, high float64) answer {
		return func(x float64) (_, _, _ float64) { return x, x + low, x + high }
	}
	normal := func(r *rand.Rand, x float64) float64 { return x + r.NormFloat64() }
	for name, c := range map[string]struct {
		answer   answer
		truth    func(r *rand.Rand, x float64) float64
		maxWidth float64
	}{
		"zero width":    {around(0, 0), normal, 3},
		"crossing":      {around(3, -3), normal, 3},
		"value outside": {around(.1, .5), normal, 6},
		"some collapsed": {func(x float64) (_, _, _ float64) {
			return x, x - max(x+.5, 0), x + max(x+.5, 0)
		}, normal, 15},
		"whole days": {around(-4, 4),
			func(r *rand.Rand, x float64) float64 { return math.Round(normal(r, x)) }, 3},
		"mostly at the lower bound": {func(x float64) (_, _, _ float64) {
			return 3*x - 22, 3*x - 22.1, 3*x - 21.9
		}, func(r *rand.Rand, x float64) float64 { return 3*x - 22 + 3*r.NormFloat64() }, 3},
	} {
		d := newDepot(t, 1)
		d.answer, d.truth = c.answer, func(x float64) float64 { return c.truth(d.rng, x) }
		got, width := d.served(t, d.adapt(t, 800, 1000).Adjust)
		if got < .75 || got > .85 || width > c.maxWidth {
			t.Errorf("%s: coverage %.3f, width %.2f", name, got, width)
		}
	}
}

func TestSelectScale(t *testing.T) {
	// ties returns 1000 scores: `first` of 2, `second` of 3, and the rest of 4.
	ties := func(first, second int) []float32 {
		return slices.Concat(slices.Repeat([]float32{2}, first), slices.Repeat([]float32{3}, second),
			slices.Repeat([]float32{4}, 1000-first-second))
	}
	even := make([]float32, 1000) // the release's width covers 75 %
	for i := range even {
		even[i] = float32(i+1) / 750
	}
	for _, c := range []struct {
		scores       []float32
		groups, want float64
	}{
		{ties(770, 180), 1000, 2},
		{ties(740, 100), 1000, 3},
		{ties(700, 290), 1000, 3}, // 70 % is nearer, but too far below the promise
		{ties(0, 0), 1000, 4},
		{even, 1000, 800. / 750},
		{even, 50, 772. / 750}, // half a standard error of 5.7 points short
		{even, 20, 1},
	} {
		got := intervalGoal{coverage: .8}.selectScale(c.scores, c.groups)
		if off := float64(got)/c.want - 1; off < -.001 || off > .003 {
			t.Errorf("%v groups: scale %v, want %v", c.groups, got, c.want)
		}
	}
}

func TestCalibrationNeedsRowsButNoBetterValue(t *testing.T) {
	d := newDepot(t, 1)
	d.truth = func(x float64) float64 { return x + 3*d.rng.NormFloat64() }
	few := d.adapt(t, 100, MinCalibrationRows-1)
	if _, width := d.served(t, few.Adjust); few.Calibrated() || math.Abs(width-2) > 1e-3 {
		t.Errorf("%+v has width %v", few.Served, width)
	}
	training := d.draw(4) // one row of each category cannot improve the value
	for i, row := range training {
		row[d.numbers] = float64(i)
	}
	m, err := Adapt(t.Context(), d.release, d, training, d.draw(2000))
	must(t, err)
	m.Served.Step, m.Served.Weight = 0, 0
	if got, _ := d.served(t, m.Adjust); math.Abs(got-.8) > .03 {
		t.Errorf("%+v covers %v", m.Served, got)
	}
}

func TestCalibrationSurvivesSaving(t *testing.T) {
	d := newDepot(t, 1)
	for _, spread := range []float64{0, 3} {
		d.truth = func(x float64) float64 { return x + spread*d.rng.NormFloat64() }
		m, again := d.adapt(t, 100, 100), &Model{}
		text, err := json.Marshal(m)
		must(t, errors.Join(err, json.Unmarshal(text, again)))
		if !again.Calibrated() || !reflect.DeepEqual(m, again) {
			t.Errorf("saved %+v, loaded %+v", m.Served, again.Served)
		}
	}
}

func TestAModelOfAnEarlierVersionOnlyShiftsTheInterval(t *testing.T) {
	var m Model
	must(t, json.Unmarshal(fmt.Appendf(nil, `{"Label":{"Kind":"numeric","Margins":1,"Outputs":3},
		"Columns":null,"Top":{"Start":null,"Trees":[{"Nodes":[{}],"Values":[2]}]},
		"Own":{"Start":null,"Trees":null},"Served":%[1]s,"Unchosen":[%[1]s,%[1]s]}`,
		`{"Step":0.5,"Trees":0,"Weight":0}`), &m))
	out := []float32{0, -1, 3}
	m.Adjust([]schemas.Row{{0}}, out)
	if m.Calibrated() || !slices.Equal(out, []float32{1, 0, 4}) {
		t.Error(out)
	}
}
