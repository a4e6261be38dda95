package tryout

import (
	"math"
	"slices"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/model/task"
)

// Forecast holds the errors of a model or a baseline on the test rows of time series.
type Forecast struct {
	Name    string  `json:"name"`
	Metrics Metrics `json:"metrics"`
	// WAPE is the sum of the absolute errors over that of the labels. It is nil if all labels are 0.
	WAPE *float64 `json:"wape,omitempty"`
}

// FormatWAPE formats the WAPE, or returns "-" if there is none.
func (f Forecast) FormatWAPE() string {
	if f.WAPE == nil {
		return "-"
	}
	return format.Metric(*f.WAPE)
}

// forecast gives the test rows their naive forecasts, each from the labels that are known one
// horizon before it (rolling origin). Rows count as series only if the newest are tested.
func (f *fleet) forecast(schema *schemas.Schema, all []*record) {
	if f.series == nil || !f.testSplit.Newest {
		f.series = nil
		return
	}
	f.series = new(*f.series) // each fleet records its own forecasts
	horizon, step := f.series.step, f.series.step
	if schema.Problem().IsForecast() {
		horizon, step = schemas.HorizonAndStep(schema.History)
	}
	f.series.Horizon = series.Format(horizon)
	forecasts, label := map[*record]*history.Naive{}, schema.LabelPlace()
	for _, one := range groupBy(all, func(r *record) int { return r.series }) {
		var times, labels []float64
		for _, r := range one {
			times, labels = append(times, unixSeconds(r.time)), append(labels, r.row[label])
		}
		naive := history.NaiveOf(times, labels, horizon, step, schemas.LabelDelay(schema))
		for i, r := range one {
			forecasts[r] = &naive[i]
		}
	}
	for i := range f.evaluated {
		n := &f.evaluated[i]
		for _, r := range n.testRecords {
			n.naive = append(n.naive, *forecasts[r])
		}
	}
}

// addBaselines adds the best moving average, the seasonal naive forecast and exponential smoothing
// to the comparison.
func (f *fleet) addBaselines(t task.Task, perNode [][]scorecard.Scores, best scorecard.Baseline) {
	var averages [][]scorecard.Scores
	for _, all := range perNode {
		averages = append(averages, all[scorecard.MovingAverage:][:len(history.AverageWindows)])
	}
	window, _ := scorecard.Strongest(t, averages)
	f.series.best, f.series.Window = best, history.AverageWindows[window]
	shown := []scorecard.Baseline{scorecard.MovingAverage + window}
	hasSeason := func(n node) bool {
		return slices.ContainsFunc(n.naive, func(f history.Naive) bool { return f.HasSeason })
	}
	if slices.ContainsFunc(f.evaluated, hasSeason) {
		shown = append(shown, scorecard.SeasonalNaive)
	}
	f.series.shown = append(shown, scorecard.Smoothing)
	for _, b := range f.series.shown {
		f.addForecast(b.Name(t.Figures()[0].Key), scorecard.Combine(t, b.Of(perNode)...))
	}
}

// addForecast adds a line to the comparison of forecasts, if the rows are time series.
func (f *fleet) addForecast(name string, m Metrics) {
	if f.series == nil {
		return
	}
	one, sum, label := Forecast{Name: name, Metrics: m}, 0.0, f.data.Schema.LabelPlace()
	for _, row := range f.data.TestRows {
		sum += math.Abs(row[label])
	}
	if mae := m.Value("mae"); sum > 0 && !math.IsNaN(mae) {
		one.WAPE = new(scorecard.Round(mae * float64(len(f.data.TestRows)) / sum))
	}
	f.series.Forecasts = append(f.series.Forecasts, one)
}
