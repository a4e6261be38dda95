package scorecard

import (
	"math"
	"math/rand/v2"
	"testing"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/model/task"
)

const (
	numberLabel   = `{"name":"y","kind":"numeric","min":-100,"max":100}`
	booleanLabel  = `{"name":"y","kind":"boolean"}`
	categoryLabel = `{"name":"y","kind":"category","categories":["a","b","c"]}`
)

// drawRows returns rows with an input from 0 to 1, a label, and a group of the given size.
func drawRows(rng *rand.Rand, n, groupSize int, label func(x float64) float64) (b Batch) {
	for group := range n / groupSize {
		x := rng.Float64()
		row := schemas.Row{x, label(x), float64(group), 0}
		for range groupSize {
			b.Rows = append(b.Rows, row)
		}
	}
	return b
}

// trainedOn returns a scorer with the statistics of some rows, and what a node knows from them.
func trainedOn(t *testing.T, label string, b Batch) (Scorer, *Known) {
	t.Helper()
	s, err := schemas.ParseSchema([]byte(`{"name":"t","unit":"row","label":"y","columns":[
		{"name":"x","kind":"numeric","max":1},` + label + `,{"name":"g","kind":"key","group":true}]}`))
	if err != nil {
		t.Fatal(err)
	}
	stats, err := schemas.NewStatistics(s, schemas.Collect(s, b.Rows))
	if err != nil {
		t.Fatal(err)
	}
	labelTask, err := task.For(s, stats)
	if err != nil {
		t.Fatal(err)
	}
	known := NewKnown(s)
	known.Add(b.Rows)
	return Scorer{labelTask, stats, s.Classes()}, known
}

func predicting(outputs func(x float64) []float32) Predictor {
	return func(b Batch, _, out []float32) {
		for _, row := range b.Rows {
			out = out[copy(out, outputs(row[0])):]
		}
	}
}

// A node's sums must give the metrics and nearly the interval that the scores of its rows give.
func TestCardsAgreeWithScoresOfRows(t *testing.T) {
	for _, label := range []string{numberLabel, booleanLabel, categoryLabel} {
		rng := rand.New(rand.NewPCG(1, 2))
		truth := func(x float64) float64 { return math.Floor(x + rng.Float64()) }
		s, known := trainedOn(t, label, drawRows(rng, 500, 1, truth))
		p := predicting(func(x float64) []float32 {
			if label == categoryLabel {
				return []float32{.5, float32(x), -9}
			}
			return []float32{float32(2*x - 1)}
		})
		var card Card
		var served []Scores
		var baselines [][]Scores
		origins := Origins{Schema: s.Stats.Schema()}
		for node, rows := range []int{400, 800, 1600} {
			test, sheet := drawRows(rng, rows, 8, truth), s.NewSheet(known)
			sheet.Add(test.slice(0, 100), p)
			sheet.Add(test.slice(100, rows), p)
			card = card.Plus(sheet.Card(0))
			served = append(served, s.Score(test, p))
			baselines = append(baselines, s.ScoreBaselines(test, known))
			for i, row := range test.Rows {
				origins.Rows = append(origins.Rows, Origin{Row: row, Group: int32(1000*node + i/8)})
			}
		}
		_, strongest := Strongest(s.Task, baselines)
		got, want := card.Summary(s.kind(), 0, Confidence), Compare(s.Task, served, strongest, origins)
		margins := (*got.Gain.High - got.Gain.Value) / (*want.High - want.Value)
		if math.Abs(got.Model-Combine(s.Task, served...).Primary()) > 1e-5 ||
			math.Abs(got.Gain.Value-want.Value) > 1e-5 || margins < .75 || margins > 1.33 ||
			got.Gain.Lead() != Ahead || want.Lead() != Ahead {
			t.Errorf("%s: the gain is %v (%s) from cards, and %v (%s) from rows", label, got.Gain,
				got.Gain.Interval(), want, want.Interval())
		}
	}
}

func TestTheOffsetIsRemovedButDriftIsNot(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	shop := func(mean float64) Batch {
		return drawRows(rng, 1000, 1, func(x float64) float64 { return mean + 20*x + rng.NormFloat64() })
	}
	train := shop(30)
	s, known := trainedOn(t, numberLabel, train)
	shared := predicting(func(x float64) []float32 { return s.OutputsFor(20 + 20*x) })
	offset := s.NewOffset()
	offset.Add(train.Rows, shared)
	for mean, want := range map[float64]float64{30: 1, 33: math.Sqrt(10)} {
		sheet := s.NewSheet(known)
		sheet.Add(shop(mean), shared, offset.Remove(shared))
		raw, shifted := sheet.Card(0).Summary(s.kind(), 0, .95), sheet.Card(1).Summary(s.kind(), 0, .95)
		if raw.Gain.Lead() != Behind || math.Abs(shifted.Model-want) > .15 {
			t.Errorf("mean %v: RMSE %v, and %v without the offset", mean, raw.Model, shifted.Model)
		}
	}
}

func TestTheOffsetOfClassesIsTheirFrequency(t *testing.T) {
	rows := drawRows(rand.New(rand.NewPCG(1, 2)), 900, 1,
		func(x float64) float64 { return min(math.Floor(8*x), 2) })
	s, known := trainedOn(t, categoryLabel, rows)
	shared, offset := predicting(func(float64) []float32 { return []float32{1, 0, 0} }), s.NewOffset()
	offset.Add(rows.Rows, shared)
	sheet := s.NewSheet(known)
	sheet.Add(rows, offset.Remove(shared))
	loss := sheet.Card(0).Message(s.kind(), HasRareClasses(s.kind(), known.Counts()),
		Size{Groups: MinVerdictGroups})
	if loss.Metric != CrossEntropy || math.Abs(float64(loss.Model-loss.Baseline)) > 100 {
		t.Error(loss)
	}
	sheet.AddMisses(900)
	got := sheet.Card(0).Summary(s.kind(), 0, .95)
	if math.Abs(got.Model-.375) > .02 || got.Gain.Value != 0 {
		t.Errorf("half of the labels are unlisted: %+v", got)
	}
}

// Each forecast is perfect on one node. The seasonal one is better over both.
func TestTheStrongestBaselineIsChosenAfterSumming(t *testing.T) {
	rows := drawRows(rand.New(rand.NewPCG(1, 2)), 100, 1, func(x float64) float64 { return 50 * x })
	s, known := trainedOn(t, numberLabel, rows)
	known.Series = true
	var card Card
	for _, off := range [][2]float64{{0, 4}, {2, 0}} {
		rows.Naive = nil
		for _, row := range rows.Rows {
			n := history.Naive{Seasonal: row[1] + off[0]}
			n.Means[1] = row[1] + off[1]
			rows.Naive = append(rows.Naive, n)
		}
		sheet := s.NewSheet(known)
		sheet.Add(rows, s.Baselines(known)[Constant])
		card = card.Plus(sheet.Card(0))
	}
	got := card.Summary(s.kind(), 0, Confidence)
	if got.Strongest != SeasonalNaive || math.Abs(got.Baseline-math.Sqrt2) > 1e-3 {
		t.Errorf("%+v", got)
	}
}

func TestValidationLeavesOutTheFirstSeason(t *testing.T) {
	rows := drawRows(rand.New(rand.NewPCG(1, 2)), 100, 1, func(x float64) float64 { return 50 * x })
	s, known := trainedOn(t, numberLabel, rows)
	known.Series, rows.Naive = true, make([]history.Naive, 10)
	for _, row := range rows.Rows[10:] {
		rows.Naive = append(rows.Naive, history.Naive{Seasonal: row[1] + 1, HasSeason: true})
	}
	sheet := s.NewValidationSheet(known)
	sheet.Add(rows, predicting(func(x float64) []float32 { return s.OutputsFor(50*x + 2) }))
	got := sheet.Card().Summary(s.kind(), 0, Confidence)
	if sheet.Card().Rows != 100 || math.Abs(got.Baseline-1)+math.Abs(got.Model-2) > 1e-3 {
		t.Errorf("%+v", got)
	}
}

func TestSmoothingCanBeTheStrongestBaseline(t *testing.T) {
	rows := drawRows(rand.New(rand.NewPCG(1, 2)), 100, 1, func(x float64) float64 { return 50 * x })
	s, known := trainedOn(t, numberLabel, rows)
	known.Series = true
	for _, row := range rows.Rows {
		rows.Naive = append(rows.Naive, history.Naive{Seasonal: row[1] + 2, Smoothed: row[1] + 1})
	}
	sheet := s.NewSheet(known)
	sheet.Add(rows, s.Baselines(known)[Constant])
	got := sheet.Card(0).Summary(s.kind(), 0, Confidence)
	if got.Strongest.Name("rmse") != "exponential smoothing" || math.Abs(got.Baseline-1) > 1e-3 {
		t.Errorf("%+v", got)
	}
}
