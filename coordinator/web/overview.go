package web

import (
	"context"
	"html/template"
	"net/http"

	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// modelRows is the number of models on one page of the overview.
const modelRows = 20

// overviewSource is an optional interface of a Source. Overview returns the data that choir status
// shows.
type overviewSource interface {
	Overview(ctx context.Context, s *state.State) *choirv1.Overview
}

// overviewBody is the data for the home page: model metrics and alerts.
type overviewBody struct {
	*choirv1.Overview
	Critical    int // number of critical alerts
	ModelRows   []modelRow
	ConcernRows []*choirv1.Concern

	ModelPager, ConcernPager pager
}

type modelRow struct {
	*choirv1.ModelOverview
	Chart template.HTML
}

// home returns the overview page, or the cluster page if the source provides no overview.
func (c *console) home(r *http.Request, s *state.State) (view, error) {
	source, ok := c.source.(overviewSource)
	if !ok {
		return c.cluster(r, s)
	}
	o := source.Overview(r.Context(), s)
	b := overviewBody{Overview: o,
		ModelPager:   pageBy(r, "models", modelRows, len(o.Models)),
		ConcernPager: pageBy(r, "concerns", pageRows, len(o.Concerns))}
	for _, m := range pageSlice(b.ModelPager, o.Models) {
		b.ModelRows = append(b.ModelRows,
			modelRow{m, liveChart(metricOf(m).GetTitle(), fleetLine("live", m), m, o.TimeMs)})
	}
	b.ConcernRows = pageSlice(b.ConcernPager, o.Concerns)
	for _, concern := range o.Concerns {
		if concern.Critical {
			b.Critical++
		}
	}
	return view{"overview", "overview", "Overview", b}, nil
}
