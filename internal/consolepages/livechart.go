package consolepages

import (
	"cmp"
	"html/template"
	"math"
	"strconv"

	"choir.example/internal/present/plot"
	choirv1 "choir.example/proto/choir/v1"
)

const dayMS = 24 * 60 * 60 * 1000

// dayAt converts Unix milliseconds to a position on a chart's day axis. The unit is days since
// 1970, shifted so that integers fall on noon UTC.
func dayAt(ms int64) float64 { return float64(ms)/dayMS - .5 }

// fleetLine returns a chart line of a model's live metric across all nodes.
func fleetLine(name string, m *choirv1.ModelOverview) plot.Line {
	l := plot.Line{Name: name}
	for _, p := range m.GetCurve() {
		l.X, l.Y = append(l.X, float64(p.Day)), append(l.Y, p.Value)
	}
	return l
}

// metricOf returns the metric that a model's chart of live metrics shows, such as the AUC. It
// returns nil if the metric is unknown.
func metricOf(m *choirv1.ModelOverview) *choirv1.Figure {
	metric := cmp.Or(m.GetLive(), m.GetPromised())
	for _, r := range m.GetReleases() {
		metric = cmp.Or(metric, r.Promised)
	}
	return metric
}

// liveChart draws a chart of a model's live metric up to the present. The chart also marks the
// model's releases. It returns "" if the line `live` has no points. m may be nil.
func liveChart(
	metric string, live plot.Line, m *choirv1.ModelOverview, nowMS int64, others ...plot.Line,
) template.HTML {
	if len(live.X) == 0 {
		return ""
	}
	live.End = true
	from, to := live.X[0]-.5, max(live.X[len(live.X)-1], dayAt(nowMS))
	c := plot.Chart{Title: capitalize(metric) + " on new rows", Days: true,
		Lines: []plot.Line{live},
		Ticks: plot.Ticks{Name: "release number"}, MinSpan: math.Abs(live.Y[0]) / 10}
	for _, l := range others {
		if l = trimBefore(l, from); len(l.X) > 0 {
			c.Lines = append(c.Lines, l)
		}
	}
	for _, r := range m.GetReleases() {
		if at := dayAt(r.TimeMs); at >= from && at <= to {
			c.Ticks.X = append(c.Ticks.X, at)
			c.Ticks.Labels = append(c.Ticks.Labels, strconv.FormatUint(r.Version, 10))
		}
	}
	// Treating the chart as trusted HTML is safe, because the SVG method escapes all text in it.
	return template.HTML(c.SVG())
}

// trimBefore returns l without the points to the left of x.
func trimBefore(l plot.Line, x float64) plot.Line {
	for len(l.X) > 0 && l.X[0] < x {
		l.X, l.Y = l.X[1:], l.Y[1:]
	}
	return l
}
