package replay

import (
	_ "embed"
	"fmt"
	"io"
	"math"

	"choir.example/internal/eval"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/plot"
	"choir.example/model/task"
)

// Summary describes in one line how the rows were replayed.
func (r *Result) Summary() string {
	way, unit := "imports", "row"
	if r.Totals {
		unit = "total"
	}
	if r.Feedback {
		way = "feedback"
	} else if r.Events != nil {
		way = "posted events"
	}
	return fmt.Sprintf(
		"%s: %s to train the first model, then %s in %s (by column %s, starting at %s, every %s), "+
			"delivered as %s to %s",
		r.Label, format.Count(r.FirstRows, "row"), format.Count(r.Rows, unit),
		format.Count(len(r.Periods), "period"), r.Time, r.Periods[0].Name, r.Every, way,
		format.Count(r.Nodes, "node"))
}

func (r *Result) setDecision(d scorecard.Decision) {
	r.AgainstBaseline = d.Verdict
	r.worse = d.Worse
}

// Verdict says whether the served model beats the strongest baseline, and names that baseline.
func (r *Result) Verdict() string {
	g := r.GainOverBaseline
	text := "is not significantly better than the baseline"
	switch {
	case r.AgainstBaseline == scorecard.TooFewRows:
		return "There are too few rows to compare the served model with the baseline (" +
			r.BaselineName + ")."
	case r.AgainstBaseline == scorecard.Better:
		text = "is better than the baseline"
	case r.worse:
		text = "is worse than the baseline"
	}
	if r.Coverage() != "" && (r.worse || r.AgainstBaseline == scorecard.Better) {
		text += " on at least one slice"
	}
	return fmt.Sprintf("The served model %s.\nIts gain in %s over %s is %v (95 %% confidence "+
		"interval %s).", text, r.compared.Title, r.BaselineName, g, g.Interval())
}

// UnscoredNote returns a note on the number of rows that were not scored, or "" if all were scored.
func (r *Result) UnscoredNote() string {
	if r.Repeated == 0 {
		return ""
	}
	return fmt.Sprintf("not scored: %s; to recommend items that a customer already has, set "+
		"repeats: true in the job",
		format.Count(r.Repeated, "repeat purchase"))
}

// JobSummary lists the numbers of releases, runs, trials and rounds.
func (r *Result) JobSummary() string {
	return fmt.Sprintf("%s from %s (including %s) in %s", format.Count(r.Releases, "release"),
		format.Count(r.Runs, "run"), format.Count(r.Trials, "trial"), format.Count(r.Rounds, "round"))
}

// Failures describes the job's failed training runs, one per line. Each line gives the period that
// preceded the run, and the reason. Only the first few failures are listed, followed by a count of
// the rest.
func (r *Result) Failures() (lines []string) {
	const maxShown = 3
	for _, p := range r.Periods {
		if p.Failed && len(lines) < maxShown {
			lines = append(lines, fmt.Sprintf("the run after period %s failed: %s", p.Name, p.Reason))
		}
	}
	if r.FailedRuns > maxShown {
		lines = append(lines, fmt.Sprintf("%d more runs failed", r.FailedRuns-maxShown))
	}
	return lines
}

// CalibrationWarning returns a warning if the predictions served for a private job are too high or
// too low on average, and otherwise "".
func (r *Result) CalibrationWarning() string {
	if x, known := r.Served[eval.MeanRatioKey]; known {
		return metricfmt.Miscalibrated(x)
	}
	return ""
}

// MetricTitles returns the display names of the metrics.
func (r *Result) MetricTitles() (titles []string) {
	for _, f := range r.metrics {
		titles = append(titles, f.Title)
	}
	return titles
}

// MetricRows returns one table row for each source of predictions (served model, first model and
// baseline), with its name and metrics.
func (r *Result) MetricRows() (lines [][]string) {
	for i, of := range r.bySource() {
		line := []string{r.Sources()[i]}
		for _, f := range r.metrics {
			line = append(line, of.format(f.Key))
		}
		lines = append(lines, line)
	}
	return lines
}

// Sources returns the names of the sources of predictions.
func (s *Scores) Sources() []string {
	if s.Events != nil {
		return []string{"served", "first model", scorecard.Popularity.Name,
			scorecard.RecentlyViewed.Name}
	}
	if s.Baskets != nil {
		return []string{"served", "first model", scorecard.Popularity.Name, scorecard.BuyAgain.Name}
	}
	return []string{"served", "first model", "baseline"}
}

func (s *Scores) bySource() []Metrics {
	if s.Events != nil {
		return []Metrics{s.Served, s.First, s.Baseline, s.RecentlyViewed}
	}
	return []Metrics{s.Served, s.First, s.Baseline, s.BuyAgain}[:len(s.Sources())]
}

// Formatted returns the given metric, formatted for display, for each of the Sources.
func (s *Scores) Formatted(metric string) (texts []string) {
	for _, of := range s.bySource() {
		texts = append(texts, of.format(metric))
	}
	return texts
}

// format returns a metric formatted for display, or "-" if it is unknown.
func (f Metrics) format(key string) string {
	x, known := f[key]
	if !known {
		return "-"
	}
	return format.Metric(x)
}

//go:embed page.html
var pageText string

var page = plot.MustPage(pageText)

// WriteHTML writes the result as a self-contained HTML page.
func (r *Result) WriteHTML(w io.Writer) error {
	var charts []plot.Chart
	for _, f := range r.metrics {
		charts = append(charts, r.chart(f))
	}
	return page.Write(w, map[string]any{"R": r, "Charts": charts})
}

// chart plots a metric by period. Each release is marked at the first period in which it could be
// served.
func (r *Result) chart(f task.Figure) plot.Chart {
	c := plot.Chart{Title: f.Title + " by period", XLabel: r.axisLabel,
		Lines: make([]plot.Line, len(r.Sources())), Ticks: plot.Ticks{Name: "new release"}}
	previous := r.FirstRun
	for _, p := range r.Periods {
		for i, of := range p.bySource() {
			l := &c.Lines[i]
			y, known := of[f.Key]
			if known {
				l.Name = r.Sources()[i]
			} else {
				y = math.NaN() // breaks the line
			}
			l.X = append(l.X, p.x)
			l.Y = append(l.Y, y)
		}
		if previous.Release > 0 {
			c.Ticks.X = append(c.Ticks.X, p.x)
		}
		previous = p.Activity
	}
	return c
}
