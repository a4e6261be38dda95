package livemetrics

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"choir.example/internal/eval/drift"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/skew"
	"choir.example/internal/present/format"
	"choir.example/internal/present/metricfmt"
)

// Quality is the report on a model's live metrics and drift for the node owner.
type Quality struct {
	Model  string `json:"model"`
	Figure string `json:"figure"` // display name of the metric, such as AUC
	Metric string `json:"metric"` // key of the metric, such as auc
	Days   []Day  `json:"days"`   // days with new rows, oldest first
	// Columns holds the drift results of the last 30 days, oldest first.
	Columns []Columns `json:"columns"`
	// Newest holds the latest drift results for new rows and for requests, if they are recent.
	Newest []Columns  `json:"newest_columns"`
	Log    *LogStatus `json:"log,omitempty"` // nil for a recommender
	// Trend compares the served predictions with their baseline over time, oldest first.
	Trend []TrendPoint `json:"trend,omitempty"`
}

// Day holds the metrics for one day's logged predictions or imported rows; see LogStatus.InUse.
// The `Shared` field is the federated model's metric. A metric is nil if it is undefined, or while the
// day waits for outcomes.
type Day struct {
	Day     time.Time `json:"day"`     // start of the day in UTC
	Release uint64    `json:"release"` // last release served on that day
	Rows    int64     `json:"rows"`
	Shared  *float64  `json:"shared,omitempty"`
	// Personal is the metric of the node's personal model. It covers only the rows that arrived
	// while a personal model existed.
	Personal *float64 `json:"personal,omitempty"`
	// Baskets holds all metrics of a basket recommender. Rows then counts baskets.
	Baskets *metricfmt.Baskets `json:"baskets,omitempty"`
	Open    int64              `json:"open,omitempty"` // logged predictions without a final outcome
}

// Reports returns a report for each model that has results, sorted by name. If the node is running,
// only the models that it currently serves are included.
func (w *Monitor) Reports() (all []Quality) {
	w.mu.Lock()
	byModel := maps.Clone(w.byModel)
	w.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(byModel)) {
		h := byModel[name]
		q := Quality{name, h.Title, h.Metric, h.days(), h.Columns, h.newestColumns(w.Now()),
			w.logStatus(name, h), h.trend()}
		hasResults := len(q.Days)+len(q.Columns) > 0 || !q.Log.isEmpty()
		if hasResults && (w.Server == nil || w.served(name) != nil) {
			all = append(all, q)
		}
	}
	return all
}

func (h history) days() (all []Day) {
	periods := slices.SortedStableFunc(slices.Values(h.all()),
		func(a, b Period) int { return a.Day.Compare(b.Day) })
	open := map[int64]int64{}
	waiting := map[int64]bool{}
	if h.Log.InUse {
		periods, _, _ = countOutcomes(h.Log.Periods)
		for _, p := range h.Log.Periods {
			open[p.Day.Unix()] += p.Open
			waiting[p.Day.Unix()] = waiting[p.Day.Unix()] || p.isUnfinished()
		}
	}
	var sum Period
	for i, p := range periods {
		sum = sum.plus(p)
		if i+1 == len(periods) || !periods[i+1].Day.Equal(p.Day) {
			d := Day{Day: p.Day, Release: p.Release, Rows: sum.Shared.Rows, Baskets: sum.Baskets.metrics(),
				Open: open[p.Day.Unix()]}
			if !waiting[p.Day.Unix()] {
				d.Shared = sum.Shared.Value(h.Metric)
				d.Personal = sum.Personal.Value(h.Metric)
			}
			all = append(all, d)
			sum = Period{}
		}
	}
	return all
}

// Lines formats the columns that have problems. If all is true, it includes every day and column.
func (q Quality) Lines(all bool) (lines []string) {
	for _, line := range q.Log.lines(len(q.Days) > 0, all) {
		lines = append(lines, q.Model+": "+line)
	}
	if all && len(q.Days) > 0 {
		which := "on which rows arrived"
		if q.Log != nil && q.Log.InUse {
			which = "of the prediction"
		}
		lines = append(lines, fmt.Sprintf("%s: live %s, by the day %s:", q.Model, q.Figure, which))
		for _, d := range q.Days {
			lines = append(lines, "  "+d.String())
		}
	}
	for _, of := range q.Newest {
		lines = append(lines, of.lines(q.Model, all)...)
	}
	return lines
}

func (d Day) String() string {
	if d.Baskets != nil {
		return fmt.Sprintf("%s, release %d: %s", d.Day.Format(time.DateOnly), d.Release, d.Baskets.All)
	}
	metrics := "too few rows to evaluate"
	if d.Shared != nil {
		metrics = "federated " + format.Metric(*d.Shared)
	} else if d.Open > 0 {
		metrics = "waiting for outcomes"
	}
	if d.Shared != nil && d.Personal != nil {
		metrics += ", personal " + format.Metric(*d.Personal)
	}
	if d.Open > 0 {
		metrics += fmt.Sprintf("; %.0f %% still open", 100*float64(d.Open)/float64(d.Open+d.Rows))
	}
	return fmt.Sprintf("%s, release %d, %s: %s", d.Day.Format(time.DateOnly), d.Release,
		format.Count(d.Rows, "row"), metrics)
}

func (c Columns) lines(model string, all bool) []string {
	// A column is displayed if at least this fraction of its values is unknown or out of range.
	const notable = .05
	noun, verdict := "new row", "no column has drifted"
	if c.Requests {
		noun = "prediction input row"
	}
	if !c.Enough {
		verdict = "too few rows to detect drift"
	}
	var lines, skewed []string
	for _, one := range c.Columns {
		if one.Skew != "" {
			skewed = append(skewed, skew.Finding{Column: one.Name, How: one.Skew}.String())
		}
		if one.How != "" {
			verdict = "columns have drifted from the release's training data; check the data source"
		}
		if all || one.How != "" || one.Unknown+one.OutOfRange >= notable {
			lines = append(lines, "  "+describe(one))
		}
	}
	if len(skewed) > 0 {
		verdict = "requests differ from the training rows in inputs that the model relies on"
		lines = append(lines, "  "+strings.Join(skewed, "; "),
			"  "+livequality.SkewHint("").String())
	}
	return slices.Insert(lines, 0, fmt.Sprintf("%s: %s up to %s: %s", model, format.Count(c.Rows, noun),
		c.Day.Format(time.DateOnly), verdict))
}

func describe(c drift.Column) string {
	parts := []string{fmt.Sprintf("drift %.0f %%", 100*c.Drift)}
	if c.How != "" {
		parts[0] += " (" + c.How + ")"
	}
	for i, share := range []float64{c.Missing, c.Unknown, c.OutOfRange} {
		if share > 0 {
			parts = append(parts,
				fmt.Sprintf("%.3g %% %s", 100*share, []string{"missing", "unknown", "out of range"}[i]))
		}
	}
	return c.Name + ": " + strings.Join(parts, ", ")
}
