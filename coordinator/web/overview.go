package web

import (
	"context"
	"net/http"

	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// overviewSource is an optional interface of a Source. Overview returns the data that choir status
// shows.
type overviewSource interface {
	Overview(ctx context.Context, s *state.State) *choirv1.Overview
}

// overviewBody is the data for the home page: model metrics and alerts.
type overviewBody struct {
	*choirv1.Overview
	Critical    int   // number of critical alerts
	ReleasedMs  int64 // time of the latest release of any model
	ModelRows   []modelRow
	ConcernRows []*choirv1.Concern

	ModelPager, ConcernPager pager
}

// home returns the overview page, or the cluster page if the source provides no overview.
func (c *console) home(r *http.Request, s *state.State) (view, error) {
	source, ok := c.source.(overviewSource)
	if !ok {
		return c.cluster(r, s)
	}
	o := source.Overview(r.Context(), s)
	b := overviewBody{Overview: o,
		ModelPager:   pageBy(r, "models", sectionRows, len(o.Models)),
		ConcernPager: pageBy(r, "concerns", sectionRows, len(o.Concerns))}
	for _, m := range pageSlice(b.ModelPager, o.Models) {
		row := newModelRow(o, m)
		row.Trend = trend(s, m.Job)
		b.ModelRows = append(b.ModelRows, row)
	}
	for _, m := range o.Models {
		b.ReleasedMs = max(b.ReleasedMs, m.ReleasedMs)
	}
	b.ConcernRows = pageSlice(b.ConcernPager, o.Concerns)
	for _, concern := range o.Concerns {
		if concern.Critical {
			b.Critical++
		}
	}
	return view{"overview", "overview", "Overview", b}, nil
}
