package tryout

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"time"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/eval"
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

// Indices of record.forecasts.
const (
	movingAverage = iota
	seasonalNaive
)

// past holds the Unix times and the labels of one series, oldest first.
type past struct{ times, labels []float64 }

// until returns the number of rows up to and including a time.
func (p *past) until(t float64) int {
	return sort.Search(len(p.times), func(i int) bool { return p.times[i] > t })
}

// labelAge returns how many seconds older than a predicted row another row must be for its label to
// be known. Like the history features, it allows for days and months that differ in length.
func labelAge(s *schemas.Schema, horizon, step time.Duration) float64 {
	return (horizon - step/12 + schemas.LabelDelay(s)).Seconds()
}

// forecast sets the baselines' forecasts of all records, each from the labels that are known one
// horizon before it (rolling origin). It chooses the window that best predicts `older`.
func (s *Series) forecast(schema *schemas.Schema, all, older []*record) {
	horizon := s.step
	if h := schema.History; h != nil && h.Horizon != "" {
		horizon, s.step = schemas.HorizonAndStep(h)
	}
	s.Horizon, s.baselines = series.Format(horizon), []string{"moving average"}
	age, label := labelAge(schema, horizon, s.step), schema.LabelPlace()
	pasts := pastsOf(all, label)
	average := func(r *record, window int) float64 {
		p := pasts[r.series]
		known := p.until(unixSeconds(r.time) - age)
		return eval.Mean(p.labels[max(known-window, 0):known])
	}
	lowest := math.Inf(1)
	for _, window := range []int{1, 3, 7, 14, 28, 56} {
		squares := 0.0
		for _, r := range older {
			if miss := average(r, window) - r.row[label]; !math.IsNaN(miss + r.time) {
				squares += miss * miss
			}
		}
		if squares < lowest {
			s.Window, lowest = window, squares
		}
	}
	season, half := history.Season(s.step).Seconds(), s.step.Seconds()/2
	for _, r := range all {
		mean, p, at := average(r, s.Window), pasts[r.series], unixSeconds(r.time)
		r.forecasts = [2]float64{movingAverage: mean, seasonalNaive: mean}
		then := at - math.Ceil(age/season)*season
		if n := p.until(min(then+half, at-age)); n > 0 && p.times[n-1] > then-half {
			r.forecasts[seasonalNaive] = p.labels[n-1]
			s.baselines = append(s.baselines[:seasonalNaive], "seasonal naive")
		}
	}
}

// pastsOf returns the dated rows of each series by its number. `label` is the label's offset.
func pastsOf(records []*record, label int) map[int]past {
	all := map[int]past{}
	byTime := func(a, b *record) int { return cmp.Compare(a.time, b.time) }
	for _, r := range slices.SortedStableFunc(slices.Values(records), byTime) {
		if !math.IsNaN(r.time) {
			p := all[r.series]
			all[r.series] = past{append(p.times, unixSeconds(r.time)), append(p.labels, r.row[label])}
		}
	}
	return all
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
	mae := slices.IndexFunc(m.kinds, func(k task.Figure) bool { return k.Key == "mae" })
	if sum > 0 && mae >= 0 && m.values != nil {
		one.WAPE = new(roundToMillionths(float64(m.values[mae]) / 1e6 *
			float64(len(f.data.TestRows)) / sum))
	}
	f.series.Forecasts = append(f.series.Forecasts, one)
}
