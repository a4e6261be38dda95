package task

import (
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
)

// fiveItems is a schema with five items and histories of up to two items.
const fiveItems = `{"name":"s","unit":"purchase","label":"item","columns":[` +
	`{"name":"customer","kind":"id","min":1,"max":9,"owner":true,"required":true},` +
	`{"name":"at","kind":"time","required":true},` +
	`{"name":"history","kind":"sequence","length":2,"max":5,"of":"item","by":"customer"},` +
	`{"name":"item","kind":"id","min":1,"max":5}]}`

func baskets(t *testing.T, text string) *schemas.Schema {
	t.Helper()
	s, err := schemas.ParseSchema([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// same is a predictor that gives every row the same scores.
type same []float32

func (s same) Predict(_, outputs []float32) {
	for i := range outputs {
		outputs[i] = s[i%len(s)]
	}
}

// The expected values were calculated by hand. The scores rank the items 5, 4, 3, 2, 1, and each
// ranking excludes the items in the row's history.
func TestItemsByHand(t *testing.T) {
	taskUnderTest, err := Of(baskets(t, fiveItems))
	if err != nil {
		t.Fatal(err)
	}
	scores := same{9, 1, 2, 3, 4, 5}
	x := []float32{0, 0, 0, 5, 5, 4, 5, 3}
	// The first three targets have ranks 2, 1 and 3. The last row is skipped, because its history
	// already contains item 3.
	e := Evaluate(taskUnderTest, scores, 6, x, []float32{4, 4, 1, 3})
	if err := taskUnderTest.Check(&e, 4); err != nil {
		t.Fatal(err)
	}
	if want := []int64{1, 1, 1, 0, 0, 0, 0, 0, 0, 0}; e.Examples != 3 || e.Correct != 1 ||
		!slices.Equal(e.Sums, want) {
		t.Errorf("%+v", e)
	}
	want := (1 + 1/math.Log2(3) + 1/math.Log2(4)) / 3
	if got := metric(t, taskUnderTest, &e, "ndcg@10"); math.Abs(got-want) > 1e-6 {
		t.Errorf("NDCG is %v, want %v", got, want)
	}
	if got := metric(t, taskUnderTest, &e, "hr@10"); got != 1 {
		t.Errorf("hit rate is %v, want 1", got)
	}
	out := make([]float32, 6)
	Outputs(taskUnderTest, scores).Predict([]float32{5, 2}, out)
	prediction := taskUnderTest.Answer(model.Thresholds{}, out)
	if got := strings.Join(prediction[0].Texts, " "); got != "4 3 1  " {
		t.Errorf("items %q, want 4 3 1 and two empty ones", got)
	}
	two, _ := WithItems(taskUnderTest, 2) // returning fewer items must not renormalise the scores
	if p, all := two.Answer(model.Thresholds{}, out)[1].Numbers, prediction[1].Numbers; math.Abs(
		p[0]-all[0])+math.Abs(p[1]-all[1]) > 1e-7 {
		t.Errorf("scores %v of two items, %v of all", p, all)
	}
	if p := prediction[1].Numbers; math.Abs(p[0]+p[1]+p[2]-1) > 1e-9 || p[0] <= p[1] || p[3] != 0 {
		t.Errorf("scores %v", p)
	}
}

// The table of NDCG discounts matches the definition.
func TestGains(t *testing.T) {
	for i, g := range ndcgDiscounts {
		if want := math.Round(1e6 / math.Log2(float64(2+i))); float64(g) != want {
			t.Errorf("the gain of rank %d is %d, want %v", i+1, g, want)
		}
	}
}

// A model whose scores are NaN, or all equal, gets no hits.
func TestNonsenseItems(t *testing.T) {
	taskUnderTest, nan := ByKind(schemas.ID), float32(math.NaN())
	long := make([]float32, 20)
	for _, z := range []float32{0, nan} {
		for i := range long {
			long[i] = z
		}
		e := taskUnderTest.Measure(long, []float32{3})
		if err := taskUnderTest.Check(&e, 1); err != nil || metric(t, taskUnderTest, &e, "hr@10") != 0 {
			t.Errorf("scores of %v: %+v, %v", z, e, err)
		}
	}
	hides := Evaluate(Task(nextItemTask{label: &schemas.Column{Min: 1, Max: 2}}),
		same{0, 1, float32(math.Inf(-1))}, 3, []float32{0}, []float32{2})
	if hides.Examples != 1 || hides.Correct != 0 {
		t.Errorf("a model that leaves out the truth was not measured: %+v", hides)
	}
}

// The quality gate limits the drop in NDCG@10.
func TestGateOfItems(t *testing.T) {
	taskUnderTest := ByKind(schemas.ID)
	of := func(first, second int64) *model.Evaluation {
		return &model.Evaluation{Examples: 1000, Correct: first,
			Sums: []int64{first, second, 0, 0, 0, 0, 0, 0, 0, 0}}
	}
	// Moving one of 1000 hits from rank 1 to rank 2 lowers NDCG by 0.369070/1000.
	if !taskUnderTest.Within(of(500, 0), of(490, 10), 3691) ||
		taskUnderTest.Within(of(500, 0), of(490, 10), 3690) {
		t.Error("a loss of .0036907 is not where the gate is")
	}
	if taskUnderTest.Within(of(1, 0), &model.Evaluation{}, 1e6) {
		t.Error("a variant without examples passed")
	}
}

// Sums that no model could produce are rejected.
func TestSumsOfItems(t *testing.T) {
	taskUnderTest := ByKind(schemas.ID)
	noHit := &model.Evaluation{Examples: 2}
	if err := taskUnderTest.Check(noHit, 2); err != nil || Values(taskUnderTest, noHit)[0] != 0 {
		t.Errorf("without a hit: %v, %v", Values(taskUnderTest, noHit), err)
	}
	for _, e := range []model.Evaluation{
		{Examples: 2, Sums: []int64{1}},
		{Examples: 2, Correct: 1, Sums: make([]int64, 10)},
		{Examples: 2, Sums: []int64{0, 2, 1, 0, 0, 0, 0, 0, 0, 0}},
		{Examples: 2, Sums: []int64{0, 2, -1, 0, 0, 0, 0, 0, 0, 0}},
		{Examples: 2, Positives: make([]int64, eval.Bins)},
		{Examples: 3, Sums: make([]int64, 10)},
	} {
		if taskUnderTest.Check(&e, 2) == nil {
			t.Errorf("%+v passed", e)
		}
	}
}

// A label of kind id requires a history column, a row owner column and a time column.
func TestHistoryIsNamed(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{`"owner":true,`, ``, "set owner: true"},
		{`"owner":true,"required":true`, `"owner":true`, "column customer in every row"},
		{`"time","required":true`, `"time"`, "column at in every row"},
		{`{"name":"at","kind":"time","required":true},`, ``, "add a column of kind time"},
		// the extra 0 also makes its max differ from the label's
		{`,"of":"item","by":"customer"`, `0`, "of: item"},
	} {
		if _, err := Of(baskets(t, strings.Replace(fiveItems, c.old, c.new, 1))); err == nil ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("without %s: %v, want %q", c.old, err, c.want)
		}
	}
}
