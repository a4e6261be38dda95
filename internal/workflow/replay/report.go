package replay

import (
	_ "embed"
	"fmt"
	"io"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/plot"
)

// Summary says in a sentence how the rows were played.
func (r *Result) Summary() string {
	way := "imports"
	if r.Feedback {
		way = "feedback"
	}
	return fmt.Sprintf(
		"%s: %s for the first model, then %s in %s (%s from %s, every %s), as %s on %s",
		r.Label, format.Count(r.FirstRows, "row"), format.Count(r.Rows, "row"),
		format.Count(len(r.Periods), "period"), r.Time, r.Periods[0].Name, r.Every, way,
		format.Count(r.Nodes, "node"))
}

// BaselineDescription says what the baseline is.
func (r *Result) BaselineDescription() string {
	if r.kind == schemas.ID {
		return "the most popular items so far"
	}
	return "the mean of all earlier labels"
}

// UnscoredNote says how many rows do not count; it is empty if all do.
func (r *Result) UnscoredNote() string {
	if r.Repeated == 0 {
		return ""
	}
	return fmt.Sprintf("not scored: %s, which only a job with repeats: true offers",
		format.Count(r.Repeated, "repeat purchase"))
}

// JobSummary says what the job did.
func (r *Result) JobSummary() string {
	return fmt.Sprintf("%s from %s, %s among them, in %s", format.Count(r.Releases, "release"),
		format.Count(r.Runs, "run"), format.Count(r.Trials, "trial"), format.Count(r.Rounds, "round"))
}

// Failures says after which periods the job's run failed, and why; the first few.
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

// CalibrationWarning warns if a private job's served predictions are wrong on average; otherwise it
// is empty.
func (r *Result) CalibrationWarning() string {
	if x, known := r.Served[ratio.key]; known {
		return metricfmt.Miscalibrated(x)
	}
	return ""
}

// MetricTitles names the metrics.
func (r *Result) MetricTitles() (titles []string) {
	for _, f := range r.metrics {
		titles = append(titles, f.title)
	}
	return titles
}

// MetricRows returns a line for each source of predictions: its name, and its metrics.
func (r *Result) MetricRows() (lines [][]string) {
	for i, of := range r.bySource() {
		line := []string{sourceNames[i]}
		for _, f := range r.metrics {
			line = append(line, of.format(f.key))
		}
		lines = append(lines, line)
	}
	return lines
}

var sourceNames = [3]string{"served", "first model", "trivial answer"}

func (s *Scores) bySource() [3]Metrics { return [3]Metrics{s.Served, s.First, s.Baseline} }

// Formatted returns a metric of each source of predictions, for people.
func (s *Scores) Formatted(metric string) (texts []string) {
	for _, of := range s.bySource() {
		texts = append(texts, of.format(metric))
	}
	return texts
}

// format writes a metric, or "-" if it is unknown.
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

// WriteHTML writes the result as one HTML file that loads nothing.
func (r *Result) WriteHTML(w io.Writer) error {
	var charts []plot.Chart
	for _, f := range r.metrics {
		charts = append(charts, r.chart(f))
	}
	return page.Write(w, map[string]any{"R": r, "Charts": charts})
}

// chart draws a metric by period. A release is marked at the first period that it could serve.
func (r *Result) chart(f metric) plot.Chart {
	c := plot.Chart{Title: f.title + " by period", XLabel: r.axisLabel, Lines: make([]plot.Line, 3),
		Ticks: plot.Ticks{Name: "new release"}}
	previous := r.FirstRun
	for _, p := range r.Periods {
		for i, of := range p.bySource() {
			l := &c.Lines[i]
			if y, known := of[f.key]; known {
				l.Name, l.X, l.Y = sourceNames[i], append(l.X, p.x), append(l.Y, y)
			}
		}
		if previous.Release > 0 {
			c.Ticks.X = append(c.Ticks.X, p.x)
		}
		previous = p.Activity
	}
	return c
}
