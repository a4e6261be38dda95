package task

import (
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/testseed"
	"choir.example/model"
)

func schema(t *testing.T, label string) *schemas.Schema {
	t.Helper()
	s, err := schemas.ParseSchema([]byte(`{"name":"s","unit":"row","label":"y","columns":[{"name":"x","kind":"numeric","max":1},` + label + `]}`))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

const (
	yesNo  = `{"name":"y","kind":"boolean"}`
	colour = `{"name":"y","kind":"category","categories":["red","green","blue"]}`
)

func of(t *testing.T, label string) Task {
	t.Helper()
	taskUnderTest, err := Of(schema(t, label))
	if err != nil {
		t.Fatal(err)
	}
	return taskUnderTest
}

func metric(t *testing.T, taskUnderTest Task, e *model.Evaluation, key string) float64 {
	t.Helper()
	for i, f := range taskUnderTest.Figures() {
		if f.Key == key {
			return float64(Values(taskUnderTest, e)[i]) / 1e6
		}
	}
	t.Fatalf("there is no figure %s", key)
	return 0
}

// randomly returns random outputs that often predict the correct class, and their labels.
func randomly(seed uint64, n, outputs, classes int) (out, y []float32) {
	rng := rand.New(rand.NewPCG(seed, 0))
	for range n {
		truth := rng.IntN(classes)
		for c := range outputs {
			z := float32(rng.NormFloat64())
			if outputs == 1 && truth == 1 || outputs > 1 && c == truth {
				z += 2
			}
			out = append(out, z)
		}
		y = append(y, float32(truth))
	}
	return out, y
}

// Metrics computed from an evaluation's sums equal those computed directly from the outputs. The
// sums of subsets add up to the sums of the whole set.
func TestFiguresFollowFromSums(t *testing.T) {
	for _, c := range []struct {
		label            string
		outputs, classes int
		metrics          map[string]func(out, y []float32) (float64, error)
		within           float64
	}{
		{yesNo, 1, 2, map[string]func(out, y []float32) (float64, error){
			"auc": model.AUC, "average_precision": model.AveragePrecision,
			"accuracy": func(out, y []float32) (float64, error) { return model.Accuracy(out, 1, y) },
			"loss":     func(out, y []float32) (float64, error) { return model.LogLoss(out, 1, y) },
		}, .002},
		{colour, 3, 3, map[string]func(out, y []float32) (float64, error){
			"accuracy": func(out, y []float32) (float64, error) { return model.Accuracy(out, 3, y) },
			"f1":       func(out, y []float32) (float64, error) { return model.F1(out, 3, y) },
			"loss":     func(out, y []float32) (float64, error) { return model.LogLoss(out, 3, y) },
			"calibration_error": func(out, y []float32) (float64, error) {
				return model.CalibrationError(out, 3, y, 20)
			},
		}, 1e-5},
	} {
		taskUnderTest, seed := of(t, c.label), testseed.Of(t)
		out, y := randomly(seed, 3000, c.outputs, c.classes)
		var sum model.Evaluation
		for from := 0; from < len(y); from += 700 {
			to := min(from+700, len(y))
			e := taskUnderTest.Measure(out[from*c.outputs:to*c.outputs], y[from:to])
			if err := taskUnderTest.Check(&e, 700); err != nil {
				t.Fatal(err)
			}
			sum.Add(e)
		}
		if err := taskUnderTest.Check(&sum, int64(len(y))); err != nil {
			t.Fatal(err)
		}
		for key, exact := range c.metrics {
			want, err := exact(out, y)
			if got := metric(t, taskUnderTest, &sum, key); err != nil || math.Abs(got-want) > c.within {
				t.Errorf("seed %d: %s is %v, want %v, %v", seed, key, got, want, err)
			}
		}
	}
}

// Seven of the eight most confident of ten predictions are correct. The eighth has a confidence of
// 0.6.
func TestSurestAnswers(t *testing.T) {
	taskUnderTest := of(t, colour)
	var out, y []float32
	for i, sure := range []float64{.995, .995, .995, .995, .995, .995, .8, .605, .5, .4} {
		rest := math.Log((1 - sure) / 2)
		out = append(out, float32(math.Log(sure)), float32(rest), float32(rest))
		y = append(y, 0)
		if i == 0 || i > 7 {
			y[i] = 1 // a wrong prediction
		}
	}
	e := taskUnderTest.Measure(out, y)
	if got := metric(t, taskUnderTest, &e, "surest_80"); got != .875 {
		t.Errorf("%v of the surest are right, want .875", got)
	}
	if got := metric(t, taskUnderTest, &e, "unsure_80"); got != .6 {
		t.Errorf("80 %% reach %v, want .6", got)
	}
}

// NaN outputs count as wrong, and their sums still pass the check.
func TestNonsense(t *testing.T) {
	nan, inf := float32(math.NaN()), float32(math.Inf(1))
	for label, out := range map[string][]float32{yesNo: {nan, inf, -inf},
		colour: {nan, 0, 0, inf, inf, 0, -inf, -inf, -inf}} {
		taskUnderTest := of(t, label)
		e := taskUnderTest.Measure(out, []float32{0, 0, 1})
		if err := taskUnderTest.Check(&e, 3); err != nil || e.Correct > 0 {
			t.Errorf("%+v, %v", e, err)
		}
	}
}

func TestCheckRefusesSumsOfACategory(t *testing.T) {
	taskUnderTest := of(t, colour)
	out, y := randomly(1, 100, 3, 3)
	for want, change := range map[string]func(e *model.Evaluation){
		"metric sums; expected two for each class": func(e *model.Evaluation) { e.Sums = e.Sums[1:] },
		"is negative": func(e *model.Evaluation) { e.Sums[0] = -1 },
		"unexpected score " +
			"histograms": func(e *model.Evaluation) { e.Positives = []int64{1} },
		"100 true positives with an F1 denominator of 0": func(e *model.Evaluation) {
			e.Sums[0], e.Sums[3] = 100,
				0
		},
		"with the evaluation (101 examples,": func(e *model.Evaluation) { e.Sums[3]++ },
		"bin 1 of 100 is inconsistent: 0 examples, " +
			"1 correct": func(e *model.Evaluation) { e.Sums[6+confidenceBins]++ },
		"the number of examples is 102; expected": func(e *model.Evaluation) { e.Examples = 102 },
	} {
		e := taskUnderTest.Measure(out, y)
		e.Examples++
		if taskUnderTest.Check(&e, 101) != nil {
			t.Fatal("an example without sums, as older nodes send it, is refused")
		}
		change(&e)
		if err := taskUnderTest.Check(&e, 101); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// The quality gate is exact: a single correct prediction can decide the result.
func TestGates(t *testing.T) {
	taskUnderTest := ByKind(schemas.Category)
	of := func(correct int64) *model.Evaluation {
		return &model.Evaluation{Examples: 1000,
			Correct: correct}
	}
	if !taskUnderTest.Within(of(900), of(898), 2000) || taskUnderTest.Within(of(900), of(897), 2000) ||
		!taskUnderTest.Within(of(900), of(950), 0) ||
		taskUnderTest.Within(of(900), &model.Evaluation{}, 1e6) {
		t.Error("the gate of a category is not exact")
	}
}

func TestBetter(t *testing.T) {
	taskUnderTest := ByKind(schemas.Boolean)
	for _, c := range []struct {
		name string
		a, b []int64
		want bool
	}{
		{"the first figure decides", []int64{7, 0, 0, 9}, []int64{6, 9, 9, 1}, true},
		{"equal: the lower loss", []int64{7, 0, 0, 1}, []int64{7, 9, 9, 2}, true},
		{"unknown: the lower loss", []int64{Unknown, 0, 0, 2}, []int64{7, 0, 0, 1}, false},
		{"all equal", []int64{7, 0, 0, 1}, []int64{7, 0, 0, 1}, false},
		{"something and nothing", []int64{0, 0, 0, 9}, nil, true},
		{"nothing and something", nil, []int64{0, 0, 0, 9}, false},
	} {
		if Better(taskUnderTest, c.a, c.b) != c.want {
			t.Errorf("%s: want %v", c.name, c.want)
		}
	}
}

// If no task supports a label, the error names the label and explains what is required.
func TestLabelsWithoutATask(t *testing.T) {
	for label, want := range map[string]string{
		`{"name":"y","kind":"id","min":1,"max":9}`: "label y is an id, so the model needs a " +
			"history of earlier items; either (1) add a column of kind sequence with of: y",
		`{"name":"y","kind":"category","categories":["a"]}`: "label y has only one category",
	} {
		if _, err := Of(schema(t, label)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// first is a predictor that scores each row as 3 times its first feature plus its second.
type first struct{}

func (first) Predict(x, out []float32) {
	for i := range out {
		out[i] = 3*x[2*i] + x[2*i+1]
	}
}

func TestReasons(t *testing.T) {
	s, err := schemas.ParseSchema([]byte(`{"name":"s","unit":"row","label":"y","columns":[{"name":"a","kind":"numeric","max":1},{"name":"b","kind":"numeric","max":1},` + yesNo + `]}`))
	if err != nil {
		t.Fatal(err)
	}
	x := []float32{1, 1, 1, -1, -1, 1}
	got := reasons(first{}, s, 1, x)
	if want := []string{"a", "b", "", "a", "", "", "b", "", ""}; !slices.Equal(got.Texts, want) {
		t.Errorf("%q, want %q", got.Texts, want)
	}
	if !slices.Equal(x, []float32{1, 1, 1, -1, -1, 1}) {
		t.Error("the rows were changed")
	}
}

// minutes returns the task of a numeric label, and statistics of the rows with these labels.
func minutes(
	t *testing.T, tail string, labels ...float64,
) (Task, *schemas.Statistics, []schemas.Row) {
	t.Helper()
	s := schema(t, `{"name":"y","kind":"numeric","max":4096`+tail+`}`)
	var rows []schemas.Row
	for _, y := range labels {
		rows = append(rows, schemas.Row{.5, y})
	}
	stats, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
	if err != nil {
		t.Fatal(err)
	}
	taskUnderTest, err := For(s, stats)
	if err != nil {
		t.Fatal(err)
	}
	return taskUnderTest, stats, rows
}

// The labels 10, 20, 30 and 40 are all predicted as 25. The errors are 15, 5, 5 and 15, so the mean
// absolute error is 10, the mean squared error is 125, and the model explains none of the variance.
func TestNumbersByHand(t *testing.T) {
	for _, tail := range []string{"", `,"longTail":true`} {
		taskUnderTest, stats, rows := minutes(t, tail, 10, 20, 30, 40)
		_, y := stats.Matrix(rows)
		outputs := make([]float32, 4)
		at := sort.Search(1<<20, func(i int) bool { return stats.Value(float32(i)/1e5-5) >= 25 })
		for i := range outputs {
			outputs[i] = float32(at)/1e5 - 5
		}
		e := taskUnderTest.Measure(outputs, y)
		if err := taskUnderTest.Check(&e, 4); err != nil {
			t.Fatal(err)
		}
		for key, want := range map[string]float64{"rmse": math.Sqrt(125), "mae": 10, "r2": 0} {
			if got := metric(t, taskUnderTest, &e, key); math.Abs(got-want) > .01 {
				t.Errorf("%s is %v, want %v", key, got, want)
			}
		}
		if got := taskUnderTest.Answer(model.Thresholds{}, outputs)[0].Numbers[0]; math.Abs(got-25) > .001 {
			t.Errorf("the answer is %v, want 25", got)
		}
	}
}

// The quality gate limits the relative increase in the error.
func TestGateOfNumbers(t *testing.T) {
	taskUnderTest, stats, rows := minutes(t, "", 10, 20, 30, 40)
	_, y := stats.Matrix(rows)
	off := func(by float32) *model.Evaluation {
		outputs := slices.Clone(y)
		for i := range outputs {
			outputs[i] += by
		}
		e := taskUnderTest.Measure(outputs, y)
		return &e
	}
	if !taskUnderTest.Within(off(.1), off(.101), 20_000) || taskUnderTest.Within(off(.1), off(.103),
		20_000) {
		t.Error("2 % more error is not where the gate is")
	}
}

// NaN predictions count as large errors.
func TestNonsenseNumbers(t *testing.T) {
	taskUnderTest, stats, rows := minutes(t, "", 10, 20)
	_, y := stats.Matrix(rows)
	e := taskUnderTest.Measure([]float32{float32(math.NaN()), 0}, y)
	if err := taskUnderTest.Check(&e, 2); err != nil || metric(t, taskUnderTest, &e, "mae") < 100 {
		t.Errorf("%+v, %v", e, err)
	}
}
