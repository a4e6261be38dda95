package consolepages

import (
	"context"
	"slices"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// watched is a source with an overview, in which node n1 reports its condition and n2 is outside
// its training hours.
type watched struct {
	timed
	overview *choirv1.Overview
	told     map[string]*choirv1.Condition
	off      time.Duration // time since n1's last call
}

// Overview gives each alert's fix a command.
func (w watched) Overview(context.Context, *state.State) overview.Summary {
	s := overview.Summary{Overview: w.overview}
	for _, c := range w.overview.Concerns {
		s.Alerts = append(s.Alerts, overview.Alert{Concern: c,
			Fix: advice.New(c.Cure, advice.Choir("model rollback MODEL --to VERSION", "shop"))})
	}
	for _, line := range w.overview.BlindSpots {
		s.Unmonitored = append(s.Unmonitored, advice.New(line))
	}
	return s
}

func (w watched) Condition(
	ctx context.Context, s *state.State, node string,
) (*choirv1.Condition, []overview.Alert, *choirv1.Overview) {
	return w.told[node], slices.DeleteFunc(w.Overview(ctx, s).Alerts,
		func(c overview.Alert) bool { return !slices.Contains(c.Nodes, node) }), w.overview
}

func (w watched) Nodes(context.Context, *state.State) []*choirv1.NodeStatus {
	return []*choirv1.NodeStatus{
		{Name: "n1", Present: true, Report: &choirv1.NodeReport{Version: "4.1", Damage: "rows lost"},
			LastContactMs: newYear.Add(-w.off).UnixMilli(),
			Uptake:        []*choirv1.Uptake{{Model: "shop", Due: 1, State: "behind"}}},
		{Name: "n2", Resting: true}, {Name: "n3", Revoked: true, Withdrawn: true}}
}

func auc(millionths int64) *choirv1.Figure {
	return &choirv1.Figure{Key: "auc", Title: "AUC", Millionths: millionths}
}

func watchedSite(t *testing.T) watched {
	now, today := newYear.UnixMilli(), uint32(newYear.UnixMilli()/dayMS)
	return watched{timed{site(t), newYear}, &choirv1.Overview{
		TimeMs: now, Nodes: 2, Present: 1, Resting: 1, BlindSpots: []string{"n2 is protected"},
		Models: []*choirv1.ModelOverview{{Model: "shop", Release: 1, ReleasedMs: now - 3*dayMS,
			Job: "purchase", JobState: "running", LastRunMs: now - dayMS, NextRunMs: now + dayMS/4,
			Promised: auc(812_000), Live: auc(550_000), LiveNodes: 1, Serving: 1, Due: 2,
			Releases: []*choirv1.ReleasePoint{{Version: 1, Promised: auc(812_000)}},
			Curve:    []*choirv1.LivePoint{{Day: today, Value: .55}}}},
		Concerns: []*choirv1.Concern{
			{Critical: true, Text: "AUC has fallen " + hostile, Model: "shop",
				Cure: "run "},
			{Text: "a column has drifted", Cure: "mend it", Nodes: []string{"n1"}, NodeCount: 31}},
	}, map[string]*choirv1.Condition{
		"n1": {DiskLow: true, DiskFreePercent: 5,
			Tables: []*choirv1.TableCondition{{Table: "orders", ImportedMs: now - 5*dayMS,
				UsualGapHours: 24, RefusedMs: now, Refusal: hostile, StillRefused: true}},
			Models: []*choirv1.ModelCondition{{Model: "shop", Metric: "auc", Rows: []uint32{70, 80},
				Days: []uint32{today, today + 400}, Values: []float32{.6, .9},
				Drifted: []*choirv1.DriftedColumn{{Column: "price", How: "higher", Day: today}}}}},
		"n2": {Withheld: "its rows are protected", RestsUntilMs: now + dayMS/2},
	}, 0}
}

func TestOverviewComesFirst(t *testing.T) {
	s := watchedSite(t)
	body := page(t, s, "/")
	want(t, body, "1 resting", "2 alerts", "1 critical", "3 days ago", "24 hours ago", "in 6 hours",
		"AUC 0.550</b><small>live<", "<span>1 of 2<", `state critical">1 alert<`,
		`Fix: run <code class="command">choir model rollback shop --to <var>VERSION</var>`,
		`<a href="/nodes/n1">n1</a> and 30 more`, "n2 is protected",
		`href="/models/shop"`, `href="/releases/shop/1"`, `href="/cluster"`)
	model := page(t, s, "/models/shop")
	want(t, model, "AUC 0.550 live on 1 node", "<circle", "AUC has fallen")
	never(t, model, "a column has drifted")
	never(t, body, "<script", "Term", "No alerts", "0.812", "validation")
	want(t, page(t, s, "/releases/shop/1"), "AUC 0.550 live")
	want(t, page(t, s, "/cluster"), "Term")

	s.overview.Concerns = nil
	s.overview.Models[0] = &choirv1.ModelOverview{Model: "shop", Release: 1, Blind: "it is private"}
	body = page(t, s, "/") + page(t, s, "/models/shop")
	want(t, body, "No alerts", "it is private")
	never(t, body, "<svg", "/jobs/")
}

func TestOverviewOfAModelThatNoNodeServes(t *testing.T) {
	s := watchedSite(t)
	s.overview.Models[0].Serving, s.overview.Models[0].Due = 0, 0
	want(t, page(t, s, "/"), "<span>none</span>")
	s.overview.Devices = 40
	want(t, page(t, s, "/"), "not tracked for devices")
}

// The trend needs no live metrics, which masked jobs do not have.
func TestOverviewShowsTheTrendOverRuns(t *testing.T) {
	s := watchedSite(t)
	s.overview.Models[0].Live, s.overview.Models[0].Curve = nil, nil
	never(t, page(t, s, "/"), "<svg")
	spec, err := proto.Marshal(&choirv1.JobSpec{Name: "purchase", Model: "shop", EveryMs: dayMS})
	if err != nil {
		t.Fatal(err)
	}
	s.state.Jobs["purchase"] = &state.Job{Name: "purchase", Spec: spec, State: state.JobRunning}
	s.state.Releases["shop"][0].Variants[0].Evaluation.Examples = 800
	s.state.Releases["shop"] = append(s.state.Releases["shop"], state.Release{Model: "shop",
		Version: 2, Job: "purchase", Variants: []state.Variant{{Name: "float32", Published: true,
			Evaluation: state.Evaluation{Examples: 800, AUC: 700_000}}}})
	want(t, page(t, s, "/"), "over 2 runs: from 0.912 to 0.700", `d="M 3.0,3.0 117.0,25.0"`)
}

func TestNodePage(t *testing.T) {
	s := watchedSite(t)
	body := page(t, s, "/nodes/n1")
	want(t, body, "state present", "a column has drifted",
		"0.600 <small>on 70 rows up to <time>2026-01-01",
		"price</b>: new rows have higher values", "all nodes", "2025-12-27 12:00", "overdue",
		"no import has succeeded since", "has not downloaded release 1", "4.1", "less than 10 %",
		"rows lost")
	never(t, body, "<script", "AUC has fallen", "0.900")
	s.off = 3 * 24 * time.Hour // the node may have imported data while offline
	never(t, page(t, s, "/nodes/n1"), "overdue")

	body = page(t, s, "/nodes/n2")
	want(t, body, "state resting", "training hours start at 2026-01-02 00:00",
		"its rows are protected")
	never(t, body, "away", "<svg")
	want(t, page(t, s, "/nodes/n3"), "has withdrawn from the federation", "no longer a member")
	want(t, page(t, site(t), "/nodes/n2"), "state away", "has not reported its condition")
}

func TestAMaskedRunIsNotCalledLive(t *testing.T) {
	s := watchedSite(t)
	s.overview.Models[0].LiveIsValidation, s.overview.Models[0].Curve = true, nil
	body := page(t, s, "/") + page(t, s, "/models/shop")
	want(t, body, "AUC 0.550 on validation rows in the last run")
	never(t, body, "Live", " live", ">live")
}

func TestOverviewNamesAbsentNodes(t *testing.T) {
	s := watchedSite(t)
	s.overview.Concerns = nil
	want(t, page(t, s, "/"), `class="good"`)
	s.overview.Present = 0
	s.overview.Away = []string{"n1"}
	body := page(t, s, "/")
	want(t, body, "not counted as serving: n1.")
	never(t, body, `class="good"`)
}

// absent is a source whose only node is offline.
type absent struct{ fixed }

func (absent) Nodes(context.Context, *state.State) []*choirv1.NodeStatus {
	return []*choirv1.NodeStatus{{Name: "n1", Report: &choirv1.NodeReport{},
		Uptake: []*choirv1.Uptake{{Model: "shop", Version: 1, Due: 1, State: "current"}}}}
}

func TestAnAbsentNodeIsNotSaidToServe(t *testing.T) {
	for _, target := range []string{"/nodes", "/nodes/n1", "/releases/shop/1"} {
		want(t, page(t, absent{site(t)}, target), "when last seen")
	}
}

func TestPagesSayThatALowerErrorIsBetter(t *testing.T) {
	s := watchedSite(t)
	targets := []string{"/", "/models/shop", "/nodes/n1", "/releases", "/releases/shop/1"}
	for _, target := range targets {
		never(t, page(t, s, target), "lower is better")
	}
	m := s.overview.Models[0]
	m.Live = &choirv1.Figure{Key: "rmse", Title: "RMSE", Millionths: 2_000_000}
	s.told["n1"].Models[0].Metric = "rmse"
	r := &s.state.Releases["shop"][0]
	r.Label = schemas.Numeric
	r.Variants[0].Evaluation = state.Evaluation{Examples: 8,
		Values: slices.Repeat([]int64{2_000_000}, len(r.Task().Figures()))}
	for _, target := range targets {
		want(t, page(t, s, target), "lower is better")
	}
}

func TestImportTimesAreShownAsWholeHours(t *testing.T) {
	want(t, page(t, watchedSite(t), "/nodes/n1"), "2026-01-01 12:00–12:59")
}
