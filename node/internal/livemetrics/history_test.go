package livemetrics

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"choir.example/internal/eval/drift"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/scorecard"
	"choir.example/node/internal/examples"
)

func TestTheMarkOutlastsAWrongClock(t *testing.T) {
	now := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
	at := func(days time.Duration) examples.Mark { return examples.EndOf(now.Add(days * day)) }

	h := history{Mark: at(0)}
	h.expire(now.Add(-10*day), at(-9))
	if h.Mark != at(-9) {
		t.Errorf("while the clock is behind, new rows must count; the mark is %v", h.Mark)
	}
	h.expire(now, at(0))
	if h.Mark != at(0) {
		t.Errorf("with the clock right again, old rows must not count twice; the mark is %v", h.Mark)
	}

	h = history{Mark: at(400)}
	h.expire(now, at(0))
	h.expire(now.Add(day), at(1))
	if h.Mark != at(0) {
		t.Errorf("after a clock that was ahead, the mark is %v", h.Mark)
	}
}

func TestMetricsHaveFiftyOutcomesOfTheirOwn(t *testing.T) {
	first, h := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC), history{}
	add := func(days time.Duration, rows int64, weight float64) {
		h.open = &Period{Day: first.Add(days * day), Release: 1,
			Shared: livequality.Score{Rows: rows, Weight: weight}}
		h.addPoint()
		h.closeOpen()
	}
	add(0, 40, 10)
	add(1, 30, 0) // all rows have the same label
	add(2, 40, 10)
	add(2, 70, 10) // this day already has a metric
	add(3, 1, 1)
	h.drop(first.Add(3 * day).Equal)
	add(3, 99, 20) // the dropped metric has already been sent
	add(4, 1, 1)
	if len(h.Points) != 2 || h.Points[0].Score.Rows != 80 || h.Points[1].Score.Rows != 100 {
		t.Errorf("%+v", h.Points)
	}
}

func TestSkewIsReportedBeforeOtherDrift(t *testing.T) {
	now := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
	columns := append(slices.Repeat([]drift.Column{{Name: "other", Drift: 1, How: "missing"}}, 20),
		drift.Column{Name: "late", Drift: .5, How: "constant", Skew: "constant"})
	w := &Monitor{Deps: Deps{Now: func() time.Time { return now }}, byModel: map[string]history{
		"m": {Columns: []Columns{{Day: now, Requests: true, Columns: columns}}}}}
	if got := w.Condition("m").Drifted; len(got) != livequality.MaxDrifted || got[0].Column != "late" {
		t.Errorf("%v", got)
	}
}

// An older version left 49 outcomes without a card. The card of the 50th would describe one row.
func TestCardsCoverTheirWholePoint(t *testing.T) {
	var h history
	const saved = `{"metric":"rmse","pending":{"score":{"rows":49,"weight":49,"sum":49},"release":1}}`
	if err := json.Unmarshal([]byte(saved), &h); err != nil {
		t.Fatal(err)
	}
	for i, rows := range []int64{1, 50, 50, 50, 50} {
		card := scorecard.Card{Rows: rows, Weight: 1, Baselines: []scorecard.Pair{{}}}
		h.open = &Period{Day: time.Unix(0, 0).AddDate(0, 0, i), Release: 1,
			Shared:   livequality.NewScore("rmse", 1, rows, float64(rows)),
			reported: sharedCard{Card: card, Outcomes: rows}}
		h.addPoint()
		w := &Monitor{Deps: Deps{Now: time.Now}, byModel: map[string]history{"m": h}}
		if c := w.Condition("m"); len(c.Days) != i+1 || len(c.Cards) != min(i, 3) {
			t.Errorf("day %d: %v", i, c)
		}
	}
}
