package livemetrics

import (
	"slices"
	"time"
)

// TrendPoint holds the results since the previous point. It may describe a personal model, so it
// must stay on the node.
type TrendPoint struct {
	Day      time.Time `json:"day"`
	Title    string    `json:"title"` // of the metric
	Served   float64   `json:"value"`
	Baseline float64   `json:"baseline"` // the strongest on the same rows
	Lower    bool      `json:"lower_is_better,omitempty"`
}

// trend returns a point for each day. A day with too few rows joins the next.
func (h history) trend() (all []TrendPoint) {
	periods := slices.Clone(h.all())
	if h.Log.InUse {
		periods, _, _ = countOutcomes(
			slices.DeleteFunc(slices.Clone(h.Log.Periods), loggedPeriod.isUnfinished))
	}
	periods = slices.DeleteFunc(periods,
		func(p Period) bool { return p.Cards.Served.Weight == 0 && p.Baskets.Count == 0 })
	slices.SortStableFunc(periods, func(a, b Period) int { return a.Day.Compare(b.Day) })
	from := 0
	for i, p := range periods {
		if i+1 < len(periods) && periods[i+1].Day.Equal(p.Day) {
			continue
		}
		if line := h.record(periods[from : i+1]).Headline; line != nil {
			all = append(all,
				TrendPoint{p.Day, line.Title, line.Served, line.Baseline, isError(line.Metric)})
			from = i + 1
		}
	}
	return all
}
