package consolepages

import (
	"context"
	"net/http"

	"choir.example/internal/present/overview"
	"choir.example/internal/state"
)

// overviewSource is an optional interface of a Source. Overview returns the data that choir status
// shows.
type overviewSource interface {
	Overview(ctx context.Context, s *state.State) overview.Summary
}

// overviewBody is the data for the home page: model metrics and alerts.
type overviewBody struct {
	overview.Summary
	Critical   int   // number of critical alerts
	ReleasedMs int64 // time of the latest release of any model
	ModelRows  []modelRow
	AlertRows  []overview.Alert

	ModelPager, AlertPager pager
}

// home returns the overview page, or the cluster page if the source provides no overview.
func (c *console) home(r *http.Request, s *state.State) (view, error) {
	source, ok := c.source.(overviewSource)
	if !ok {
		return c.cluster(r, s)
	}
	o := source.Overview(r.Context(), s)
	b := overviewBody{Summary: o,
		ModelPager: pageBy(r, "models", sectionRows, len(o.Models)),
		AlertPager: pageBy(r, "concerns", sectionRows, len(o.Alerts))}
	for _, m := range pageSlice(b.ModelPager, o.Models) {
		row := newModelRow(o, m)
		row.Trend = trend(s, m.Job)
		b.ModelRows = append(b.ModelRows, row)
	}
	for _, m := range o.Models {
		b.ReleasedMs = max(b.ReleasedMs, m.ReleasedMs)
	}
	b.AlertRows = pageSlice(b.AlertPager, o.Alerts)
	for _, concern := range o.Concerns {
		if concern.Critical {
			b.Critical++
		}
	}
	return view{"overview", "overview", "Overview", b}, nil
}
