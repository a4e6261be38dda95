package consolepages

import (
	"fmt"
	"html/template"
	"net/http"
	"slices"

	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/names"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/theme"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// modelRow holds the key facts of a model. Unknown values are empty.
type modelRow struct {
	*choirv1.ModelOverview
	headlineCells
	ServedBy, LastRun, NextRun string
	Alerts                     []overview.Alert
	Trend                      template.HTML
}

func newModelRow(o overview.Summary, m *choirv1.ModelOverview) modelRow {
	row := modelRow{ModelOverview: m, ServedBy: "none", NextRun: overview.NextRun(m, o.TimeMs),
		LastRun: overview.RelativeTime(m.LastRunMs, o.TimeMs)}
	row.headlineCells = cellsOf(metricfmt.StandingOfModel(m).Headline)
	if m.Due > 0 {
		row.ServedBy = formatNumber(m.Serving) + " of " + formatNumber(m.Due)
	} else if o.Devices > 0 && m.Release > 0 {
		row.ServedBy = "not tracked for devices"
	}
	for _, alert := range o.Alerts {
		if alert.Model == m.Model || slices.Contains(alert.Jobs, m.Job) {
			row.Alerts = append(row.Alerts, alert)
		}
	}
	return row
}

// modelBody is the data for a model's page, which shows its alerts and live metrics.
type modelBody struct {
	modelRow
	Facts []theme.Fact
	Chart template.HTML
	Pager pager // of the alerts
}

func (c *console) model(r *http.Request, s *state.State) (view, error) {
	source, ok := c.source.(overviewSource)
	if !ok {
		return view{}, errNotFound
	}
	o, name := source.Overview(r.Context(), s), names.Resolve(r.PathValue("model"))
	i := slices.IndexFunc(o.Models, func(m *choirv1.ModelOverview) bool { return m.Model == name })
	if i < 0 {
		return view{}, errNotFound
	}
	m, release := o.Models[i], theme.Fact{Name: "Release"}
	if m.Release > 0 {
		release.Value = fmt.Sprint("v", m.Release)
		release.Note = overview.RelativeTime(m.ReleasedMs, o.TimeMs)
		release.Link = fmt.Sprintf("/releases/%s/%d", name, m.Release)
	}
	b := modelBody{modelRow: newModelRow(o, m),
		Chart: liveChart(metricOf(m).GetTitle(), fleetLine("live", m), m, o.TimeMs)}
	b.Facts = slices.Concat([]theme.Fact{release}, b.tiles(), []theme.Fact{
		{Name: "Nodes serving", Value: b.ServedBy},
		{Name: "Last run", Value: b.LastRun}, {Name: "Next run", Value: b.NextRun}})
	b.Pager = pageBy(r, "concerns", sectionRows, len(b.Alerts))
	b.Alerts = pageSlice(b.Pager, b.Alerts)
	return view{"model", "overview", "Model " + name, b}, nil
}
