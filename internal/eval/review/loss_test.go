package review

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
	"choir.example/model/task"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// labelled returns a schema with one numeric column and a label.
func labelled(label string) *schemas.Schema {
	return must(schemas.ParseSchema([]byte(`{"name":"s","unit":"row","label":"y","columns":[
		{"name":"x","kind":"numeric","max":9},{"name":"y",` + label + `}]}`)))
}

// modelOf returns a model with the statistics of rows. Each test supplies the model's outputs.
func modelOf(s *schemas.Schema, outputs int, rows ...schemas.Row) *model.Model {
	spec := model.MLP(s.Features(), 2)
	spec.Layers[len(spec.Layers)-1].Units = outputs
	return &model.Model{Schema: s, Network: must(spec.Compile()),
		Statistics: must(schemas.NewStatistics(s, schemas.Collect(s, rows)))}
}

// constant gives every row the same outputs.
type constant []float32

func (c constant) Predict(_, outputs []float32) {
	copy(outputs, slices.Repeat(c, len(outputs)/len(c)))
}

func wantLosses(t *testing.T, got []float32, want ...float64) {
	t.Helper()
	near := func(a float32, b float64) bool {
		return math.Abs(float64(a)-b) <= 1e-3*b+1e-9 || math.IsNaN(b) && a != a
	}
	if !slices.EqualFunc(got, want, near) {
		t.Errorf("losses %v, want %v", got, want)
	}
}

func TestCrossEntropyOfEachRow(t *testing.T) {
	rows := []schemas.Row{{1, 0}, {2, 1}}
	ln3, nan := float32(math.Log(3)), float32(math.NaN())
	for _, c := range []struct {
		label   string
		outputs constant
		want    []float64
	}{
		{`"kind":"boolean"`, constant{ln3}, []float64{math.Log(4), math.Log(4. / 3)}},
		{`"kind":"boolean"`, constant{nan}, []float64{eval.MaxCrossEntropy, eval.MaxCrossEntropy}},
		{`"kind":"category","categories":["a","b","c"]`, constant{0, ln3, 0},
			[]float64{math.Log(5), math.Log(5. / 3)}},
	} {
		m := modelOf(labelled(c.label), len(c.outputs), rows...)
		var got model.Evaluation
		wantLosses(t, must(NewLoss(m, c.outputs, m.Statistics)).Evaluate(nil, rows, nil, &got), c.want...)
		want := task.EvaluateByBatch(must(task.OfModel(m)), c.outputs, len(c.outputs), m.Statistics, rows)
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: the evaluation differs from the task's", c.label)
		}
	}
}

// The new model's labels have mean 30 and standard deviation 10, and the old model's have 100 and
// 50. Each model predicts its mean.
func TestErrorsOfTwoModelsHaveOneUnit(t *testing.T) {
	s := labelled(`"kind":"numeric","max":256`)
	now, old := modelOf(s, 1, schemas.Row{1, 20}, schemas.Row{2, 40}),
		modelOf(s, 1, schemas.Row{1, 50}, schemas.Row{2, 150})
	rows := []schemas.Row{{1, 50}, {1, 100}}
	wantLosses(t, must(NewLoss(now, constant{0}, now.Statistics)).Append(nil, rows, nil), 4, 49)
	wantLosses(t, must(NewLoss(old, constant{0}, now.Statistics)).Append(nil, rows, nil), 25, 0)
}

func TestWhatAnOlderModelCannotSayCountsAgainstIt(t *testing.T) {
	// The old model's label range ends at 64, so it predicts 64. The job's labels have standard
	// deviation 10.
	old := modelOf(labelled(`"kind":"numeric","max":64`), 1, schemas.Row{1, 8}, schemas.Row{2, 16})
	job := modelOf(labelled(`"kind":"numeric","max":256`), 1, schemas.Row{1, 20}, schemas.Row{2, 40})
	var e model.Evaluation
	loss := must(NewLossAs(old, constant{1000}, job.Statistics))
	wantLosses(t, loss.Evaluate(nil, []schemas.Row{{1, 164}}, nil, &e), 100)
	if rmse := task.Values(must(task.OfModel(job)), &e)[0]; math.Abs(float64(rmse)-100e6) > 1e4 {
		t.Errorf("an RMSE of %d millionths, want 100", rmse)
	}

	rows := []schemas.Row{{1, 0}, {1, 1}, {1, 2}}
	old = modelOf(labelled(`"kind":"category","categories":["b","a"]`), 2, rows[:2]...)
	job = modelOf(labelled(`"kind":"category","categories":["a","new","b"]`), 3, rows...)
	e = model.Evaluation{}
	loss = must(NewLossAs(old, constant{float32(math.Log(3)), 0}, job.Statistics))
	wantLosses(t, loss.Evaluate(nil, rows, nil, &e),
		math.Log(4), eval.MaxCrossEntropy, math.Log(4./3))
	if e.Examples != 3 || e.Correct != 1 {
		t.Errorf("%d of %d right", e.Correct, e.Examples)
	}

	if _, err := NewLossAs(old, constant{0, 0},
		modelOf(labelled(`"kind":"boolean"`), 1, rows[:2]...).Statistics); err == nil {
		t.Error("a model of another label is measured")
	}
}

// There are items 1 to 4. Each row owner has item 1 in the history, and the second owner also has
// item 2. All scores are equal.
func TestItemsThatAnOwnerHasDoNotCount(t *testing.T) {
	purchases := func(items int) *schemas.Schema {
		return must(schemas.ParseSchema(fmt.Appendf(nil, `{"name":"s","unit":"row","label":"y","columns":[
			{"name":"who","kind":"id","max":99,"owner":true,"required":true},
			{"name":"at","kind":"time","required":true},
			{"name":"h","kind":"sequence","length":1,"max":%d,"of":"y","by":"who"},
			{"name":"y","kind":"id","required":true,"min":1,"max":%[1]d}]}`, items)))
	}
	rows, has := []schemas.Row{{1, 0, 1, 4}, {2, 0, 1, 3}, {2, 0, 1, 2}}, [][]int32{nil, {2}, {2}}
	job := modelOf(purchases(4), 5, rows...)
	wantLosses(t, must(NewLoss(job, constant{0}, job.Statistics)).Append(nil, rows, has),
		math.Log(3), math.Log(2), math.NaN())
	old := modelOf(purchases(3), 4, rows[1:]...)
	wantLosses(t, must(NewLossAs(old, constant{0}, job.Statistics)).Append(nil, rows, has),
		eval.MaxCrossEntropy, 0, math.NaN())
}

func TestAnItemCostsTheLogarithmOfItsRank(t *testing.T) {
	scores := []float32{float32(math.Inf(-1)), 9, 2, 2, 1, unknownLogit}
	var got []float32
	for _, score := range scores[1:] {
		got = append(got, float32(logRank(scores, score)))
	}
	wantLosses(t, got, 0, math.Log(3), math.Log(3), math.Log(4), eval.MaxCrossEntropy)
}
