package releasegate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/review"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/reasons"
	"choir.example/model"
	"choir.example/model/task"
)

var orders = &schemas.Schema{Name: "orders", Label: "late",
	Columns: []schemas.Column{{Name: "late", Kind: schemas.Boolean}}}

var binary = task.ByKind(schemas.Boolean)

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
	e := binary.Measure(outputs, labels)
	s := ScoreOf(8, e, task.Values(binary, &e))
	s.Baseline = baseline.Measure(orders, &e, nil)
	return s
}

// recently adds 100 recent losses with the given mean and a standard deviation of 1.
func recently(s Score, mean float64) Score {
	s.Recent = eval.Moments{Count: 100, Sum: int64(100 * mean * eval.Grid),
		Squares: int64((99 + 100*mean*mean) * eval.Grid)}
	return s
}

// evidenceOf returns the evidence on a classifier with one variant. It faces a rival, if one is given.
func evidenceOf(own Score, rival ...Score) Evidence {
	e := Evidence{Task: binary, Variants: []Variant{{Name: "float32", Score: own}}, MinNodes: 2}
	if len(rival) > 0 {
		e.Rival = &Rival{Version: 1, Score: rival[0]}
	}
	return e
}

func mixed(e Evidence) Evidence {
	e.IsMixed = true
	return e
}

// wantHeld checks that a model is held for the given reason, or released if that is empty.
func wantHeld(t *testing.T, name string, e Evidence, want reasons.Code) {
	t.Helper()
	d := Decide(e)
	if want == "" && (d.Outcome != Released || d.Why != nil) ||
		want != "" && (d.Outcome != Held || !d.Why.Is(want)) {
		t.Errorf("%s: %s: %v; expected %q", name, d.Outcome, d.Why, want)
	}
}

func TestAClearlyWorseModelIsHeld(t *testing.T) {
	good := scoreOf(1, 1, .3)
	withoutRecentRows := evidenceOf(good, good)
	withoutRecentRows.Rival.NeedsRecentRows = true
	for name, c := range map[string]struct {
		Evidence
		want reasons.Code
	}{
		"a first model":          {evidenceOf(good), ""},
		"an equal model":         {evidenceOf(scoreOf(2, 1, .3), good), ""},
		"a noisy model":          {evidenceOf(scoreOf(2, 1, 3), good), reasons.WorseThanServed},
		"reversed classes":       {evidenceOf(scoreOf(2, -1, .3)), reasons.WorseThanBaseline},
		"confident guesses":      {evidenceOf(scoreOf(2, 0, 4)), reasons.WorseThanBaseline},
		"as bad as the release":  {evidenceOf(scoreOf(2, -1, .3), scoreOf(3, -1, .3)), reasons.WorseThanBaseline},
		"bad, but clearly ahead": {evidenceOf(scoreOf(2, -1, 5), scoreOf(3, -1, .3)), ""},
		"stale after a change":   {evidenceOf(recently(good, 2), recently(good, 1)), reasons.WorseOnRecentRows},
		"as good after a change": {evidenceOf(recently(good, 1.05), recently(good, 1)), ""},
		"a bad first mix":        {mixed(evidenceOf(scoreOf(2, -1, .3))), ""},
		"an equally bad mix":     {mixed(evidenceOf(scoreOf(2, -1, .3), scoreOf(3, -1, .3))), ""},
		"a noisy later mix":      {mixed(evidenceOf(scoreOf(2, 1, 3), good)), reasons.WorseThanServed},
		"an unevaluated release": {evidenceOf(good, Score{}), reasons.NotCompared},
		"unknown on recent rows": {withoutRecentRows, reasons.NotCompared},
		"an unevaluated model":   {evidenceOf(Score{}), reasons.NoMetric},
	} {
		wantHeld(t, name, c.Evidence, c.want)
	}
}

func TestTrainersWithoutAnAccuracyAreComparedByTheirLoss(t *testing.T) {
	labelTask := task.ForClasses(2)
	score := func(loss float64) Score {
		e := task.Reported(1000, -1, loss)
		return ScoreOf(8, e, task.Values(labelTask, &e))
	}
	for _, c := range []struct {
		own, served float64
		want        reasons.Code
	}{
		{100, 100, ""}, {100, 200, ""}, {200, 100, reasons.WorseThanServed},
		{1e9, 100, reasons.NotCompared}, {100, 1e9, reasons.NotCompared},
	} {
		e := evidenceOf(score(c.own), score(c.served))
		e.Task = labelTask
		wantHeld(t, fmt.Sprint(c), e, c.want)
	}
}

// ranking returns the score of 8 nodes on 100 rows, with an AUC of good/40.
func ranking(good int64) Score {
	e := model.Evaluation{Examples: 100, Correct: 60 + good, Loss: 50 * eval.LossUnit,
		Positives: make([]int64, eval.Bins), Negatives: make([]int64, eval.Bins)}
	e.Positives[700] = good
	e.Positives[200] = 40 - good
	e.Negatives[300] = 60
	return ScoreOf(8, e, task.Values(binary, &e))
}

// reviewOf returns a review in which the new model beats the served one. On 100 rows, it does so by the
// given number of standard errors.
func reviewOf(nodes, worseNodes uint32, rows, worseRows int64, errors float64) review.Model {
	// The gains have a standard deviation of about 0.5.
	gain := eval.Moments{Count: rows, Sum: int64(errors * .05 * float64(rows) * eval.Grid),
		Squares: rows * eval.Grid / 4}
	return review.Model{Nodes: nodes, WorseNodes: worseNodes, WorseRows: worseRows, Gain: gain}
}

// The served model has an AUC of 0.5.
func TestARunMustBeatTheReleaseThatItContinues(t *testing.T) {
	for _, c := range []struct {
		good   int64
		margin int32
		review review.Model
		lost   string
	}{
		{20, 0, reviewOf(8, 0, 100, 0, 1), ""}, // only better calibrated
		{17, 0, reviewOf(8, 0, 100, 0, 1), ""}, // with 40 positives the AUC is uncertain by 0.079
		{16, 0, reviewOf(8, 0, 100, 0, 1), "0.5000, the new model has 0.4000, which is clearly worse"},
		{30, 0, reviewOf(8, 0, 100, 0, -1), "on the newest 100 validation rows its loss is not lower"},
		{30, 15, reviewOf(8, 0, 100, 0, 1), "not lower by 1.5 standard errors"},
		{30, 15, reviewOf(8, 0, 100, 0, 2), ""},
		{20, -5, reviewOf(8, 0, 100, 0, -.3), ""},
		{20, -5, reviewOf(8, 0, 100, 0, -1), "higher by 0.5 standard errors or more"},
		{30, 0, reviewOf(8, 4, 100, 0, 3), ""},
		{30, 0, reviewOf(8, 5, 100, 0, 3), "clearly worse for 5 of 8 nodes"},
		{30, 0, reviewOf(8, 2, 100, 50, 3), ""},
		{30, 0, reviewOf(8, 2, 100, 51, 3), "2 of 8 nodes, which have most of"},
		// Half of the rows have an unlisted label, and thus no loss.
		{19, 0, reviewOf(8, 0, 50, 0, 3), ""},
		{30, 0, reviewOf(8, 2, 50, 26, 3), "2 of 8 nodes, which have most of"},
		// A review with too few nodes or rows is ignored.
		{19, 0, reviewOf(2, 0, 100, 0, 3), "0.5000, the new model has 0.4750"},
		{19, 0, reviewOf(7, 0, 50, 0, 3), "0.5000, the new model has 0.4750"},
		{30, 0, reviewOf(2, 2, 25, 25, -3), ""},
		{30, 15, reviewOf(2, 0, 25, 0, 3), "too few nodes have compared it"},
		{20, 0, review.Model{}, "0.5000, the new model has 0.5000"},
	} {
		e := evidenceOf(ranking(c.good))
		e.Review = c.review
		e.Run = &Run{Served: ranking(20), Margin: c.margin}
		d := Decide(e)
		if c.lost == "" && d.Outcome != Released ||
			c.lost != "" && (d.Outcome != Lost || !strings.Contains(d.Why.Sentence(), c.lost)) {
			t.Errorf("%+v: %s: %s", c, d.Outcome, d.Why.Sentence())
		}
	}
}

func TestARecommenderMayBeSlightlyWorse(t *testing.T) {
	for errors, lost := range map[float64]bool{-1.8: false, -2.1: true} {
		e := evidenceOf(ranking(20))
		e.Log = &scorecard.Log{}
		e.Review = reviewOf(8, 0, 100, 0, errors)
		e.Run = &Run{Served: ranking(20)}
		if why := e.whyLost(); (why != nil) != lost {
			t.Errorf("a gain of %v standard errors: %v", errors, why)
		}
	}
}

func TestOnlyATrialDiscardsAModelThatWouldBeHeld(t *testing.T) {
	good := scoreOf(1, 1, .3)
	for isTrial, want := range map[bool]Outcome{false: Held, true: Lost} {
		e := evidenceOf(scoreOf(2, 1, 3), good)
		e.Run = &Run{Served: good, IsTrial: isTrial}
		if d := Decide(e); d.Outcome != want {
			t.Errorf("trial %v: %s: %v", isTrial, d.Outcome, d.Why)
		}
	}
}

// estimate returns a masked network's score with the given AUC in millionths.
func estimate(auc int64) Score {
	return Score{Nodes: 8, Rows: 100, RareRows: 40, Values: EstimatedValues(binary, auc, 500_000),
		Loss: 500_000, IsEstimate: true}
}

// Figures of nodes outside complete fixed sets must not reach the log.
func TestGuardADecisionQuotesNoHiddenFigure(t *testing.T) {
	run := func(m review.Model) Evidence {
		e := evidenceOf(estimate(698_700))
		e.Review = m
		e.Run = &Run{Served: estimate(700_000)}
		return e
	}
	variant := func(s Score) Evidence {
		e := evidenceOf(estimate(700_000))
		e.ChecksPredictions = true
		e.Variants = append(e.Variants, Variant{Name: "int8", Gate: 2000, Score: s})
		return e
	}
	distant := estimate(700_000)
	distant.Distance = 123_400
	for figure, e := range map[string]Evidence{
		"0.0013":     run(reviewOf(8, 0, 100, 0, -1)),
		"for 5 of 8": run(reviewOf(8, 5, 100, 0, 3)),
		"0.3000":     evidenceOf(estimate(400_000), estimate(700_000)),
		"0.0123":     variant(estimate(687_700)),
		"0.8766":     variant(distant),
	} {
		shown := Decide(e)
		e.HidesFigures = true
		hidden := Decide(e)
		quotes := func(d Decision) bool { return strings.Contains(fmt.Sprint(d.Why, d.Withheld), figure) }
		passes := func(a, b string) bool { return (a == "") == (b == "") }
		if !quotes(shown) || quotes(hidden) || shown.Outcome != hidden.Outcome ||
			!slices.EqualFunc(shown.Withheld, hidden.Withheld, passes) {
			t.Errorf("%s: %v with complete sets, and %v without", figure, shown, hidden)
		}
	}
}

// Nodes that cannot load a variant skip it, so its estimate may cover fewer nodes than that of float32.
func TestGuardAVariantNeedsTheMinimumCohort(t *testing.T) {
	for nodes, passes := range map[int64]bool{1: false, 2: true} {
		small := Variant{Name: "int8", Score: estimate(700_000)}
		small.Nodes = nodes
		e := evidenceOf(estimate(700_000))
		e.Variants = append(e.Variants, small)
		if d := Decide(e); d.Outcome != Released || (d.Withheld[1] == "") != passes {
			t.Errorf("with %d nodes: %+v", nodes, d)
		}
	}
}
