package consolepages

import (
	"fmt"
	"html/template"
	"slices"
	"strings"

	"choir.example/internal/present/format"
	"choir.example/internal/present/runs"
	"choir.example/internal/state"
)

// trendRuns is the number of runs that a trend covers.
const trendRuns = 30

// trend draws the validation metric of a job's latest runs as a sparkline. It returns "" if the job
// was deleted, or has fewer than two evaluated runs.
func trend(s *state.State, job string) template.HTML {
	j, ok := s.Jobs[job]
	if !ok {
		return ""
	}
	chart, ok := runs.Chart(runs.Of(s.RunStatuses(j, trendRuns)))
	if !ok || len(chart.Lines[0].Y) < 2 {
		return ""
	}
	values := chart.Lines[0].Y
	low, high, last := slices.Min(values), slices.Max(values), len(values)-1
	span := max(high-low, chart.MinSpan, 1e-6) // so that noise looks flat
	var path strings.Builder
	var x, y float64
	for i, value := range values {
		x, y = 3+114*float64(i)/float64(last), 14-22*(value-(low+high)/2)/span
		fmt.Fprintf(&path, " %.1f,%.1f", x, y)
	}
	title := fmt.Sprintf("%s, over %d runs: from %s to %s", chart.Title, len(values),
		format.Metric(values[0]), format.Metric(values[last]))
	return template.HTML(fmt.Sprintf(`<svg viewBox="0 0 120 28" role="img"><title>%s</title>`+
		`<path d="M%s"/><circle cx="%.1f" cy="%.1f" r="2.5"/></svg>`,
		template.HTMLEscapeString(title), &path, x, y))
}
