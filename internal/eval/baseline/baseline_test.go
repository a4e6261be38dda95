package baseline

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/reasons"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	boolean  = `{"name":"y","kind":"boolean"}`
	category = `{"name":"y","kind":"category","categories":["a","b","c"]}`
	number   = `{"name":"y","kind":"numeric","min":-100,"max":100}`
	item     = `{"name":"y","kind":"id","min":1,"max":200},` +
		`{"name":"seen","kind":"sequence","length":1,"max":200}`
	order = `,{"name":"order","kind":"key","group":true}`
)

// table holds validation rows and a model's outputs for them. A row has x, the label and the rest.
type table struct {
	schema  *schemas.Schema
	rows    []schemas.Row
	outputs []float32
}

func newTable(t *testing.T, columns string) *table {
	t.Helper()
	s, err := schemas.ParseSchema([]byte(`{"name":"t","unit":"row","label":"y","columns":[
		{"name":"x","kind":"numeric","min":0,"max":1},` + columns + `]}`))
	if err != nil {
		t.Fatal(err)
	}
	return &table{schema: s}
}

func (b *table) add(label float64, group int, outputs ...float32) {
	row := make(schemas.Row, b.schema.Values())
	row[1] = label
	if schemas.GroupIndex(b.schema) >= 0 {
		row[2] = float64(group)
	}
	b.rows, b.outputs = append(b.rows, row), append(b.outputs, outputs...)
}

func (b *table) task(t *testing.T) (task.Task, *schemas.Statistics) {
	t.Helper()
	stats, err := schemas.NewStatistics(b.schema, schemas.Collect(b.schema, b.rows))
	if err != nil {
		t.Fatal(err)
	}
	labelTask, err := task.For(b.schema, stats)
	if err != nil {
		t.Fatal(err)
	}
	return labelTask, stats
}

// judge evaluates the outputs and compares them with the baseline, as a single node would.
func (b *table) judge(t *testing.T) (own, base *choirv1.Figure, why *reasons.Reason) {
	t.Helper()
	labelTask, stats := b.task(t)
	y := make([]float32, len(b.rows))
	stats.RowLabels(b.rows, y)
	e := labelTask.Measure(b.outputs, y)
	var counts []int64
	if Len(b.schema) > 0 {
		c := NewCounter(labelTask, stats)
		c.Add(b.rows, nil)
		counts = c.Scalars()
	}
	if err := Check(counts, 1); err != nil {
		t.Fatal(err)
	}
	return Measure(b.schema, &e, counts).Compare(labelTask, task.Values(labelTask, &e), e.Examples)
}

func near(f *choirv1.Figure, want, tolerance float64) bool {
	return f != nil && math.Abs(float64(f.Millionths)/1e6-want) <= tolerance
}

// In each trial a model sees the label through noise. With a signal of 0, it only guesses.
func TestGuessingIsToldFromLearning(t *testing.T) {
	for columns, addRow := range map[string]func(b *table, r *rand.Rand, signal float64){
		boolean: func(b *table, r *rand.Rand, signal float64) {
			y := float64(r.IntN(5) / 4)
			b.add(y, 0, float32(signal*y+r.NormFloat64()))
		},
		category: func(b *table, r *rand.Rand, signal float64) {
			y := r.IntN(3)
			z := []float32{float32(r.NormFloat64()), float32(r.NormFloat64()), float32(r.NormFloat64())}
			z[y] += float32(signal)
			b.add(float64(y), 0, z...)
		},
		number: func(b *table, r *rand.Rand, signal float64) {
			known := r.NormFloat64()
			b.add(signal*known+r.NormFloat64(), 0, float32(known*(.05+signal/2)))
		},
	} {
		for signal, want := range map[float64][2]int{0: {0, 1}, 1: {99, 100}} {
			better, r := 0, rand.New(rand.NewPCG(1, 2))
			for range 100 {
				b := newTable(t, columns)
				for range 400 {
					addRow(b, r, signal)
				}
				if _, _, why := b.judge(t); why == nil {
					better++
				} else if !why.Is(reasons.AtBaseline) && !why.Is(reasons.BelowBaseline) {
					t.Fatalf("%s: %s", columns, why)
				}
			}
			if better < want[0] || better > want[1] {
				t.Errorf("%s with signal %v is better in %d of 100 trials", columns, signal, better)
			}
		}
	}
}

// Each order has 30 identical lines, and a coin decides its label and its score.
func TestLinesOfAnOrderCountOnce(t *testing.T) {
	better := map[string]int{}
	for _, columns := range []string{boolean, boolean + order} {
		r := rand.New(rand.NewPCG(3, 4))
		for range 50 {
			b := newTable(t, columns)
			for group := range 60 {
				y, z := float64(r.IntN(2)), float32(r.NormFloat64())
				for range 30 {
					b.add(y, group, z)
				}
			}
			_, _, why := b.judge(t)
			if why == nil {
				better[columns]++
			} else if columns != boolean && !strings.HasSuffix(why.String(), "1800 rows in 60 groups") {
				t.Fatal(why)
			}
		}
	}
	if better[boolean] < 5 || better[boolean+order] > 0 {
		t.Errorf("a guess is better in these numbers of trials: %v", better)
	}
}

func TestTooFewRows(t *testing.T) {
	for _, c := range []struct {
		columns                string
		rows, positives, lines int
		want                   string
	}{
		{boolean, 49, 20, 1, "49 rows, but at least 50"},
		{boolean, 50, 10, 1, ""},
		{boolean, 5000, 9, 1, "9 rows outside the most frequent class, but at least 10"},
		{boolean, 5000, 4991, 1, "9 rows outside"},
		{boolean + order, 400, 200, 10, "40 groups, but at least 50"},
		{boolean + order, 1000, 90, 10, "9 groups outside"},
	} {
		b := newTable(t, c.columns)
		for i := range c.rows {
			y := float32(min(max(c.positives-i, 0), 1))
			b.add(float64(y), i/c.lines, 8*y-4)
		}
		_, base, why := b.judge(t)
		if why.Is(reasons.TooFewEvaluated) != (c.want != "") || !strings.Contains(why.String(), c.want) ||
			!near(base, .5, 0) {
			t.Errorf("%+v: baseline %v, %v", c, base, why)
		}
	}
}

// One row in 50 is of a rare class. Neither model ever predicts it, so both have the baseline's
// accuracy, but one gives these rows a probability of 0.4.
func TestRareClassesAreJudgedByTheLoss(t *testing.T) {
	for _, sees := range []bool{true, false} {
		b := newTable(t, category)
		for i := range 2000 {
			y, p := float64(i%50/49), .02
			if sees {
				p = .005 + .395*y
			}
			b.add(y, 0, float32(math.Log(1-p)), float32(math.Log(p)), -20)
		}
		own, base, why := b.judge(t)
		entropy := -.98*math.Log(.98) - .02*math.Log(.02)
		if sees && (why != nil || own.Key != "loss" || !near(base, entropy, 1e-6)) ||
			!sees && (!why.Is(reasons.AtBaseline) || !near(own, .98, 0) || !near(base, .98, 0)) {
			t.Errorf("sees %v: %v against %v: %v", sees, own, base, why)
		}
	}
}

func TestTheBaselineOfANumberIsItsDeviation(t *testing.T) {
	b := newTable(t, number)
	for i := range 100 {
		b.add(float64(10+i%2*6), 0, 0)
	}
	if own, base, why := b.judge(t); !near(own, 3, .01) || !near(base, 3, .01) ||
		!why.Is(reasons.AtBaseline) {
		t.Errorf("%v against %v: %v", own, base, why)
	}
}

// The counter has no training rows, as on a phone. Only the pooled counts reveal the popular items.
func TestARecommenderMustBeatPopularity(t *testing.T) {
	for _, knows := range []float64{0, .3} {
		b, r := newTable(t, item), rand.New(rand.NewPCG(5, 6))
		for range 2000 {
			next, z := 200-int(200*math.Pow(r.Float64(), 3)), make([]float32, 201)
			for id := range z {
				z[id] = float32(id) / 100
			}
			if r.Float64() < knows {
				z[next] = 9
			}
			b.add(float64(next), 0, z...)
		}
		own, base, why := b.judge(t)
		if (why == nil) != (knows > 0) ||
			knows == 0 && !near(base, float64(own.Millionths)/1e6, .01) {
			t.Errorf("knows %v: %v against %v: %v", knows, own, base, why)
		}
	}
}

// Item 7 is the most popular and item 9 the next. A customer who has item 7 is offered item 9 first,
// and a second purchase of item 7 is not evaluated.
func TestPopularitySkipsOwnedItems(t *testing.T) {
	b := newTable(t, item)
	for _, next := range []float64{7, 7, 7, 9, 9} {
		b.add(next, 0)
	}
	c := NewCounter(b.task(t))
	known := scorecard.NewKnown(b.schema)
	known.Add(b.rows)
	c.SetPopularity(known)
	c.Add(b.rows[1:], [][]int32{nil, {7}, nil, {7}})
	got := fmt.Sprint(c.header, c.ranks[:3], c.labels[7], c.labels[9])
	if want := "[3 3] [2 1 0] 1 2"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestCountsOfOtherRowsLeaveTheBaselineUnknown(t *testing.T) {
	s, e := newTable(t, category).schema, &model.Evaluation{Examples: 100}
	if b := Measure(s, e, []int64{100, 100, 50, 30, 20}); b.Metric != 500_000 || b.RareGroups != 50 {
		t.Errorf("%+v", b)
	}
	for _, counts := range [][]int64{nil, {0, 0, 0, 0, 0}, {60, 60, 30, 20, 10}} {
		b := Measure(s, e, counts)
		_, base, why := b.Compare(task.ByKind(schemas.Category), []int64{900_000}, 100)
		if b.Message() != nil || base != nil || !why.Is(reasons.BaselineUnknown) {
			t.Errorf("%v: %+v, %v", counts, b, why)
		}
	}
	if Check([]int64{5, -1}, 1) == nil || Check([]int64{1 << 22}, 1) == nil {
		t.Error("impossible counts are accepted")
	}
}
