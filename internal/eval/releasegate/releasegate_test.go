package releasegate

import (
	"math/rand/v2"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/reasons"
	"choir.example/model/task"
)

var orders = &schemas.Schema{Name: "orders", Label: "late",
	Columns: []schemas.Column{{Name: "late", Kind: schemas.Boolean}}}

// scoreOf evaluates a classifier on 1,000 fixed rows. Its logit is `signal` times the true one, plus
// normal noise.
func scoreOf(seed uint64, signal, noise float64) Score {
	rows := rand.New(rand.NewPCG(1, 0))
	errors := rand.New(rand.NewPCG(seed, 1))
	outputs := make([]float32, 1000)
	labels := make([]float32, len(outputs))
	for i := range outputs {
		logit := 2 * rows.NormFloat64()
		if logit+1.7*rows.NormFloat64() > 0 {
			labels[i] = 1
		}
		outputs[i] = float32(signal*logit + noise*errors.NormFloat64())
	}
	binary := task.ByKind(schemas.Boolean)
	e := binary.Measure(outputs, labels)
	return Score{Evaluation: e, Values: task.Values(binary, &e), Baseline: baseline.Measure(orders, &e, nil)}
}

// recently adds 100 recent losses with the given mean and a standard deviation of 1.
func recently(s Score, mean float64) Score {
	s.Recent = eval.Moments{Count: 100, Sum: int64(100 * mean * eval.Grid),
		Squares: int64((99 + 100*mean*mean) * eval.Grid)}
	return s
}

func mixed(s Score) Score {
	s.Mixed = true
	return s
}

func TestCheck(t *testing.T) {
	serving := func(s Score) *Served { return &Served{Score: s, Version: 1} }
	good := scoreOf(1, 1, .3)
	for name, c := range map[string]struct {
		own    Score
		served *Served
		want   reasons.Code
	}{
		"a first model":          {good, nil, ""},
		"an equal model":         {scoreOf(2, 1, .3), serving(good), ""},
		"a noisy model":          {scoreOf(2, 1, 3), serving(good), reasons.WorseThanServed},
		"reversed classes":       {scoreOf(2, -1, .3), nil, reasons.WorseThanBaseline},
		"confident guesses":      {scoreOf(2, 0, 4), nil, reasons.WorseThanBaseline},
		"as bad as the release":  {scoreOf(2, -1, .3), serving(scoreOf(3, -1, .3)), reasons.WorseThanBaseline},
		"bad, but clearly ahead": {scoreOf(2, -1, 5), serving(scoreOf(3, -1, .3)), ""},
		"stale after a change":   {recently(good, 2), serving(recently(good, 1)), reasons.WorseOnRecentRows},
		"as good after a change": {recently(good, 1.05), serving(recently(good, 1)), ""},
		"a bad first mix":        {mixed(scoreOf(2, -1, .3)), nil, ""},
		"an equally bad mix":     {mixed(scoreOf(2, -1, .3)), serving(scoreOf(3, -1, .3)), ""},
		"a noisy later mix":      {mixed(scoreOf(2, 1, 3)), serving(good), reasons.WorseThanServed},
		"an unevaluated release": {good, serving(Score{}), reasons.NotCompared},
	} {
		why := Check(task.ByKind(schemas.Boolean), c.own, c.served)
		if (why == nil) != (c.want == "") || why != nil && !why.Is(c.want) {
			t.Errorf("%s: %v; expected %q", name, why, c.want)
		}
	}
}

func TestTrainersWithoutAnAccuracyAreComparedByTheirLoss(t *testing.T) {
	labelTask := task.ForClasses(2)
	score := func(loss float64) Score {
		e := task.Reported(1000, -1, loss)
		return Score{Evaluation: e, Values: task.Values(labelTask, &e)}
	}
	for _, c := range []struct {
		own, served float64
		want        reasons.Code
	}{
		{100, 100, ""}, {100, 200, ""}, {200, 100, reasons.WorseThanServed},
		{1e9, 100, reasons.NotCompared}, {100, 1e9, reasons.NotCompared},
	} {
		why := Check(labelTask, score(c.own), &Served{Score: score(c.served), Version: 1})
		if (why == nil) != (c.want == "") || why != nil && !why.Is(c.want) {
			t.Errorf("%+v: %v", c, why)
		}
	}
}
