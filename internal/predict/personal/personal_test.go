package personal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// world generates rows with some numeric columns, a category of four values, and a label.
type world struct {
	rng     *rand.Rand
	release *model.Model
	numbers int
	label   label
}

const (
	yesOrNo = `"kind": "boolean"`
	number  = `"kind": "numeric", "min": -20, "max": 20`
	classes = `"kind": "category", "categories": ["a", "b", "c"]`
)

func newWorld(t testing.TB, seed uint64, numbers, outputs int, kind string) *world {
	var columns strings.Builder
	for i := range numbers {
		fmt.Fprintf(&columns, `{"name": "x%d", "kind": "numeric", "min": -6, "max": 6},`, i)
	}
	schema, err := schemas.ParseSchema(fmt.Appendf(nil, `{"name": "t", "unit": "row", "label": "y",
		"columns": [%s {"name": "way", "kind": "category", "categories": ["n", "e", "s", "w"]},
		{"name": "y", "required": true, %s}]}`, &columns, kind))
	must(t, err)
	schema, err = schema.WithInputs(schemas.InputsRaw)
	must(t, err)
	network, err := model.Spec{Input: []int{schema.Features()}, Loss: "squared",
		Layers: []model.LayerSpec{{Kind: "dense", Units: outputs}}}.Compile()
	must(t, err)
	w := &world{rng: rand.New(rand.NewPCG(seed, 0)), numbers: numbers,
		release: &model.Model{Network: network, Schema: schema}}
	w.label = labelOf(w.release)
	w.release.Statistics, err = schemas.NewStatistics(schema,
		schemas.Collect(schema, w.rows(1000, usual)))
	must(t, err)
	return w
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A rule returns the logit of the positive label or of the first class, or the mean of a numeric
// label.
type rule func(x, way float64) float64

func usual(x, _ float64) float64 { return x - 1 }

func opposite(x, way float64) float64 { return -x + 2*float64(int(way)%2) - 1 }

func (w *world) rows(n int, r rule) (rows []schemas.Row) {
	for range n {
		row := make(schemas.Row, w.numbers+2)
		for i := range w.numbers {
			row[i] = min(max(w.rng.NormFloat64(), -6), 6)
		}
		row[w.numbers] = float64(w.rng.IntN(4))
		z, y := r(row[0], row[w.numbers]), &row[w.numbers+1]
		switch {
		case w.label.Kind == schemas.Numeric:
			*y = z + w.rng.NormFloat64()
		case w.label.Kind == schemas.Boolean && w.rng.Float64() < 1/(1+math.Exp(-z)):
			*y = 1
		case w.label.Kind == schemas.Category && w.rng.Float64() > 1/(1+2*math.Exp(-z)):
			*y = float64(1 + w.rng.IntN(2))
		}
		rows = append(rows, row)
	}
	return rows
}

// Predict acts as a release that has learnt the usual rule exactly. Its prediction interval extends
// 1 to each side.
func (w *world) Predict(x, outputs []float32) {
	clear(outputs)
	for i := 0; i*w.label.Outputs < len(outputs); i++ {
		out, z := outputs[i*w.label.Outputs:], usual(float64(x[i*(w.numbers+1)]), 0)
		if w.label.Kind == schemas.Numeric {
			shift, scale := w.release.Statistics.TargetScale()
			z = (z - shift) / scale
		}
		out[0] = float32(z)
		if w.label.Outputs > w.label.Margins {
			out[1], out[2] = out[0]-1, out[0]+1
		}
	}
}

func (w *world) adapt(t testing.TB, training, validation []schemas.Row) *Model {
	m, err := Adapt(t.Context(), w.release, w, training, validation)
	must(t, err)
	return m
}

func (w *world) loss(rows []schemas.Row, adjust func([]schemas.Row, []float32)) (mean float64) {
	out, y := Predict(w.release, w, rows, adjust)
	for i := range y {
		mean += w.label.loss(
			w.label.predictionFor(out[i*w.label.Outputs:][:w.label.Margins], y[i]), y[i])
	}
	return mean / float64(len(y))
}

func eachLabel(t *testing.T, test func(t *testing.T, w *world)) {
	for kind, outputs := range map[string]int{yesOrNo: 1, number: 1, classes: 3} {
		t.Run(kind, func(t *testing.T) { test(t, newWorld(t, 1, 4, outputs, kind)) })
	}
}

// The release is the best possible model for the usual rule. The opposite rule is equally easy to
// predict.
func TestAShopThatDiffersComesCloseToTheBest(t *testing.T) {
	tier.Long.Require(t)
	eachLabel(t, func(t *testing.T, w *world) {
		m, test := w.adapt(t, w.rows(2000, opposite), w.rows(500, opposite)), w.rows(4000, opposite)
		best := w.loss(w.rows(4000, usual), nil)
		if shared, got := w.loss(test, nil), w.loss(test, m.Adjust); got > best+.2*(shared-best) {
			t.Errorf("loss %.3f; the release has %.3f, and the best about %.3f", got, shared, best)
		}
	})
}

// With only forty rows, shrinkage would reduce the weight to 0.29, but here the evidence is clear.
func TestClearRowsAreNotShrunk(t *testing.T) {
	w := newWorld(t, 1, 2, 1, number)
	steep := func(x, way float64) float64 { return 4*math.Sin(3*x) + 3*way*math.Cos(2*x) }
	if b := w.adapt(t, w.rows(160, steep), w.rows(40, steep)).Served; b.Weight < .5 {
		t.Errorf("%+v", b)
	}
}

// With a fixed step of 1, small shops would lose several per cent.
func TestShopsLikeTheOthersLoseNextToNothing(t *testing.T) {
	tier.Long.Require(t)
	eachLabel(t, func(t *testing.T, w *world) {
		test, sum := w.rows(2000, usual), 0.0
		const shops = 20
		for range shops {
			sum += w.loss(test, w.adapt(t, w.rows(80, usual), w.rows(20, usual)).Adjust)
		}
		if got, shared := sum/shops, w.loss(test, nil); got > 1.02*shared {
			t.Errorf("loss %.4f, the release has %.4f", got, shared)
		}
	})
}

func TestNewestRowsOverruleOldOnes(t *testing.T) {
	tier.Long.Require(t)
	eachLabel(t, func(t *testing.T, w *world) {
		m, test := w.adapt(t, w.rows(3000, opposite), w.rows(150, usual)), w.rows(2000, usual)
		if got, shared := w.loss(test, m.Adjust), w.loss(test, nil); got > 1.03*shared {
			t.Errorf("loss %.4f, the release has %.4f", got, shared)
		}
	})
}

func TestRareLabelsAreLittleEvidence(t *testing.T) {
	w := newWorld(t, 1, 4, 1, yesOrNo)
	rare := func(x, _ float64) float64 { return x - 6 }
	validation, positives := w.rows(1000, rare), 0.0
	for _, row := range validation {
		positives += row[5]
	}
	// The release is far off, so the node's own trees would do best without it.
	got := w.adapt(t, w.rows(4000, rare), validation).Served.Weight
	limit := 2 * positives / halfWeightRows
	if got == 0 || float64(got) > limit {
		t.Errorf("weight %v for %v positives, want up to %v", got, positives, limit)
	}
}

func TestAnIntervalMovesWithItsValue(t *testing.T) {
	w := newWorld(t, 1, 2, model.WindowOutputs, number)
	m, rows := w.adapt(t, w.rows(500, opposite), w.rows(100, opposite)), w.rows(20, opposite)
	shared, _ := Predict(w.release, w, rows, nil)
	own, _ := Predict(w.release, w, rows, m.Adjust)
	for out := range slices.Chunk(own, model.WindowOutputs) {
		if math.Abs(float64(out[0]-out[1]-1))+math.Abs(float64(out[2]-out[0]-1)) > 1e-5 {
			t.Errorf("value and interval are %v", out)
		}
	}
	if slices.Equal(shared, own) {
		t.Error("nothing has moved")
	}
}

func TestNoRowHasASayInItsMeasuredAnswer(t *testing.T) {
	w := newWorld(t, 1, 4, 1, number)
	training, validation := w.rows(500, opposite), w.rows(200, opposite)
	var halves [2][]schemas.Row
	for _, row := range validation {
		fold := Groups{}.Fold(row)
		halves[fold] = append(halves[fold], row)
	}
	first, second := halves[0], halves[1]
	with, without := w.adapt(t, training, validation), w.adapt(t, training, second)
	if len(first) < 70 || len(second) < 70 || with.Served == without.Served ||
		w.loss(first, with.AdjustCrossValidated) != w.loss(first, without.Adjust) {
		t.Errorf("halves of %d and %d rows choose %+v, and the second alone %+v", len(first),
			len(second), with.ByFold, without.Served)
	}
}

func TestOddRowsGiveFiniteAnswersThatSurviveSaving(t *testing.T) {
	eachLabel(t, func(t *testing.T, w *world) {
		rows := w.rows(300, opposite)
		for i, row := range rows {
			row[1], row[2] = math.NaN(), 3 // an always-missing and a constant column
			if i%3 == 0 {
				row[3], row[4] = math.NaN(), math.NaN()
			}
		}
		same := slices.Repeat(rows[:1], 50)
		for _, c := range [][2][]schemas.Row{{rows[:200], rows[200:]}, {rows[:1], nil}, {same, same}} {
			m, again := w.adapt(t, c[0], c[1]), &Model{}
			text, err := json.Marshal(m)
			must(t, errors.Join(err, json.Unmarshal(text, again)))
			out, _ := Predict(w.release, w, w.rows(100, usual), again.Adjust)
			if !model.Finite(out) || !reflect.DeepEqual(again, m) ||
				!reflect.DeepEqual(w.adapt(t, c[0], c[1]), m) {
				t.Errorf("%d rows: %+v answers %v", len(c[0]), m.Served, out)
			}
		}
	})
}

func TestAdaptEndsWithItsContext(t *testing.T) {
	w := newWorld(t, 1, 2, 1, yesOrNo)
	ctx, cancel := context.WithCancel(t.Context())
	e, pauses := NewExamples(w.release, w), 0
	e.AddTraining(w.rows(100, usual))
	_, err := e.Adapt(ctx, func() { pauses++; cancel() })
	if !errors.Is(err, context.Canceled) || pauses != 1 {
		t.Errorf("%v after %d trees", err, pauses)
	}
	if _, err := Adapt(t.Context(), w.release, w, nil, w.rows(9, usual)); !errors.Is(err, ErrNoRows) {
		t.Errorf("without training rows: %v", err)
	}
}

func manyClasses(n int) string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf(`"c%d"`, i)
	}
	return `"kind": "category", "categories": [` + strings.Join(names, ",") + "]"
}

func TestAdaptingStaysWithinItsRoom(t *testing.T) {
	tier.Long.Require(t)
	const room = 2800 << 10 // the allowance on a node with the minimum memory
	live := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for kind, outputs := range map[string]int{yesOrNo: 1, manyClasses(77): 77} {
		w := newWorld(t, 1, 70, outputs, kind)
		e := NewExamples(w.release, w)
		training, validation := e.Capacity(room)
		rows := w.rows(training+validation, opposite)
		before, limit, trees := live(), int64(0), 0
		e.Reserve(training, validation)
		e.AddTraining(rows[:training])
		e.AddValidation(rows[training:])
		_, err := e.Adapt(t.Context(), func() {
			trees++
			if trees%30 == 0 {
				limit = max(limit, live()-before)
			}
		})
		must(t, err)
		if limit > room || limit < room/8 || len(rows) < 200 {
			t.Errorf("%d outputs: %d bytes for %d rows", outputs, limit, len(rows))
		}
		runtime.KeepAlive(rows)
	}
}

func TestTreesReadEachColumnOnce(t *testing.T) {
	schema := newWorld(t, 1, 2, 1, yesOrNo).release.Schema
	for _, inputs := range []string{schemas.InputsStandard, schemas.InputsPiecewise,
		schemas.InputsBins} {
		view, err := schema.WithInputs(inputs)
		must(t, err)
		want := []column{{At: 0, Ordered: true}, {At: 1, Ordered: true}, {At: 2}}
		if got := columnsOf(view); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v", inputs, got)
		}
	}
}

func TestBins(t *testing.T) {
	values := make([]float32, 2000) // half are 0
	for i := range 1000 {
		values[i] = float32(i + 1)
	}
	c, rows := column{Ordered: true}, map[uint8]int{}
	c.fitBins(slices.Clone(values))
	for _, v := range values[:1000] {
		rows[c.bin(v)]++
	}
	for bin := uint8(2); bin < c.bin(980); bin++ { // tail thresholds divide the others
		if rows[bin] < 14 || rows[bin] > 18 { // 1000 in 59 bins
			t.Errorf("bin %d has %d rows", bin, rows[bin])
		}
	}
	c = column{Ordered: true}
	c.fitBins(slices.Clone(values[:1000]))
	if c.bin(10) != 1 || c.bin(11) != 2 || c.bin(990) != binCount-2 || c.bin(991) != binCount-1 {
		t.Errorf("the outer ten rows have no bins of their own: %v", c.Values)
	}
	c = column{}
	c.fitBins([]float32{7, 7, 7, 7, 7, 3, 9, 9, 9, 9, 9})
	got := []uint8{c.bin(7), c.bin(9), c.bin(3), c.bin(8)}
	if !slices.Equal(got, []uint8{1, 2, 0, 0}) {
		t.Errorf("categories have the bins %v", got)
	}
}

func eachBenchmark(b *testing.B, run func(b *testing.B, w *world)) {
	for _, c := range []struct {
		name, kind       string
		numbers, outputs int
	}{{"boolean-20", yesOrNo, 19, 1}, {"boolean-100", yesOrNo, 99, 1}, {"number-20", number, 19, 1},
		{"classes-20", classes, 19, 3}, {"77-classes-20", manyClasses(77), 19, 77}} {
		b.Run(c.name, func(b *testing.B) { run(b, newWorld(b, 1, c.numbers, c.outputs, c.kind)) })
	}
}

func BenchmarkAdapt(b *testing.B) {
	eachBenchmark(b, func(b *testing.B, w *world) {
		training, validation := w.rows(100_000, opposite), w.rows(25_000, opposite)
		for b.Loop() {
			w.adapt(b, training, validation)
		}
	})
}

func BenchmarkAdjust(b *testing.B) {
	eachBenchmark(b, func(b *testing.B, w *world) {
		m, rows := w.adapt(b, w.rows(20_000, opposite), w.rows(5000, opposite)), w.rows(1024, opposite)
		m.Served.Trees = len(m.Local.Trees) // the worst case
		out := make([]float32, w.label.Outputs)
		for i := 0; b.Loop(); i++ {
			clear(out)
			m.Adjust(rows[i%len(rows):][:1], out)
		}
	})
}
