package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"choir.example/internal/consolepages"
	"choir.example/internal/data/samples"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/rollout"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
)

// troubledFleet is a data source for the console that contains everything the pages can show, with
// names of the maximum length. Its models vary from nightly and monthly releases to a single data
// point and no data.
type troubledFleet struct {
	state    *state.State
	records  []audit.Record
	names    []string
	overview *choirv1.Overview
	alerts   []overview.Alert // if set, they replace those of the overview
}

var fleetTime = time.Date(2026, 3, 2, 8, 0, 0, 0, time.UTC)

// longest pads a name to the maximum length, without any character at which a line could wrap.
func longest(name string) string { return name + strings.Repeat("w", 63-len(name)) }

func auc(value float64) *choirv1.Figure {
	return &choirv1.Figure{Key: "auc", Title: "AUC", Millionths: int64(value * 1e6)}
}

func newTroubledFleet(t *testing.T, nodes int) *troubledFleet {
	f := &troubledFleet{state: state.New(), overview: &choirv1.Overview{
		TimeMs: fleetTime.UnixMilli(), Nodes: uint32(nodes), Present: uint32(nodes - 2), Resting: 1,
		BlindSpots: []string{longest("shop001") + " tells no figures: its rows are protected"}}}
	s := f.state
	s.Cluster, s.Policy = longest("cluster"), state.Policy{Required: true}
	s.Coordinators = []state.Coordinator{{Name: longest("c"), Address: longest("host") + ":7100"}}
	s.Nodes, s.Jobs = map[string]state.Node{}, map[string]*state.Job{}
	s.Releases = map[string][]state.Release{}
	f.records = []audit.Record{&audit.Genesis{Cluster: s.Cluster},
		&audit.Dated{TimeMS: fleetTime.UnixMilli()}}
	for i := range nodes {
		name := longest(fmt.Sprintf("shop%03d", i))
		s.Nodes[name] = state.Node{Labels: map[string]string{longest("site"): longest("town")}}
		f.names, f.records = append(f.names, name), append(f.records, &audit.Enrolled{Node: name})
	}
	f.addModel(t, longest("nightly"), 90, 1)
	f.addModel(t, longest("monthly"), 90, 30)
	f.addModel(t, longest("new"), 1, 1)
	f.addModel(t, longest("unseen"), 0, 1)
	order := &audit.Order{Number: 1, Action: audit.OrderErase, Nodes: f.names, By: longest("olga")}
	f.records, s.Orders = append(f.records, order), s.Orders.With(order, 1, f.names)
	var leaves [][]byte
	for _, r := range f.records {
		leaves = append(leaves, audit.Encode(r))
		s.Ledger.Read(r)
	}
	s.Log = audit.NewLog(leaves)
	return f
}

// addModel adds a job, its releases, and a live AUC that falls in the last four days.
func (f *troubledFleet) addModel(t *testing.T, name string, days, releaseEvery int) {
	n, random := uint32(len(f.names)), rand.New(rand.NewPCG(1, 2))
	m := &choirv1.ModelOverview{Model: name, Job: name, JobState: "running", Serving: n - 1, Due: n,
		LastRunMs: f.overview.TimeMs - 5*3600e3, NextRunMs: f.overview.TimeMs + 19*3600e3,
		Blind: "1 node tells no figures"}
	for i := range days {
		at := fleetTime.AddDate(0, 0, i+1-days).Add(-5 * time.Hour)
		if i%releaseEvery == 0 {
			m.Release, m.ReleasedMs = m.Release+1, at.UnixMilli()
			m.Promised = auc(.8 + .02*random.Float64())
			m.Releases = append(m.Releases,
				&choirv1.ReleasePoint{Version: m.Release, TimeMs: m.ReleasedMs, Promised: m.Promised})
			f.state.Releases[name] = append(f.state.Releases[name], state.Release{Model: name, Job: name,
				Version: m.Release, Variants: []state.Variant{{Name: "float32", Published: true,
					Evaluation: state.Evaluation{Examples: 8, AUC: m.Promised.Millionths}}}})
		}
		value := .78 + .03*random.Float64() - .06*math.Max(0, float64(i-85))
		m.Curve = append(m.Curve, &choirv1.LivePoint{Day: livequality.DayOf(at), Value: value})
		m.Live, m.LiveRows, m.LiveNodes = auc(value), 300*uint64(n), n-1
	}
	f.overview.Models = append(f.overview.Models, m)
	f.overview.Concerns = append(f.overview.Concerns, &choirv1.Concern{Critical: releaseEvery == 1,
		Text:  name + ": AUC has fallen from .81 to .55",
		Model: name, Job: name, Nodes: f.names[:min(n, 20)], NodeCount: n})
	f.addJob(t, name, m.Release)
}

func (f *troubledFleet) addJob(t *testing.T, name string, release uint64) {
	schema, _, _, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	spec := federation.PurchaseJob(schema, len(f.names), 4, 0)
	spec.Name, spec.Model, spec.Purpose = name, name, unruly
	encoded, err := proto.Marshal(spec)
	if err != nil {
		t.Fatal(err)
	}
	j := &state.Job{Name: name, Spec: encoded, State: state.JobRunning, Release: release,
		Rounds: []*state.Round{{Number: 1, Kind: choirv1.RoundKind_ROUND_KIND_TRAIN,
			Phase: state.PhaseClosed, Evaluation: []state.Evaluation{{Examples: 8, AUC: 800_000}},
			Incidents: map[string]string{f.names[0]: audit.ReasonShape}}}}
	if release > 0 {
		j.Approved = longest("olga")
	}
	f.state.Jobs[name] = j
	price, budget := dp.Gaussian(10, 1), dp.Budget(3, 1e-5)
	f.records = append(f.records, &audit.JobSubmitted{Job: name},
		&audit.JobTerms{Job: name, Purpose: unruly, EntryPrice: price[:], RoundPrice: price[:],
			Budget: budget[:], Privacy: `{"protect":"example","epsilon":3,"delta":1e-5}`},
		&audit.RoundOpened{Job: name, Round: 1, Cohort: f.names},
		&audit.Incident{Job: name, Round: 1, Node: f.names[0], Reason: audit.ReasonShape})
}

// addYearOfRuns gives a job 365 daily runs. The first ones made its releases, and the others failed
// with a long reason, which makes the tallest rows.
func (f *troubledFleet) addYearOfRuns(t *testing.T, job string) {
	var history []map[string]any
	for number := 1; number <= 365; number++ {
		run := map[string]any{"Number": number, "Trained": 200, "Parties": len(f.names),
			"Time": fleetTime.AddDate(0, 0, number-366).UnixMilli(), "Outcome": state.RunFailed,
			"Why": map[string]string{"Text": strings.Repeat("too few nodes sent an update; ", 15)}}
		if number <= len(f.state.Releases[job]) {
			run["Outcome"], run["Release"], run["Why"] = state.RunReleased, number, nil
		}
		history = append(history, run)
	}
	encoded, err := json.Marshal(history)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(encoded, &f.state.Jobs[job].History); err != nil {
		t.Fatal(err)
	}
}

func (f *troubledFleet) State(context.Context) (*state.State, error) { return f.state, nil }
func (*troubledFleet) Cluster(context.Context) (consolepages.Cluster, error) {
	return consolepages.Cluster{}, nil
}
func (*troubledFleet) Present(context.Context) map[string]bool { return nil }
func (*troubledFleet) Now() time.Time                          { return fleetTime }

func (f *troubledFleet) Overview(context.Context, *state.State) overview.Summary {
	return f.summary()
}

func (f *troubledFleet) summary() overview.Summary {
	s := overview.Summary{Overview: f.overview}
	for _, c := range f.overview.Concerns {
		s.Alerts = append(s.Alerts,
			overview.Alert{Concern: c, Fix: advice.Choir("model show MODEL", c.Model)})
	}
	if f.alerts != nil {
		s.Alerts = f.alerts
	}
	for _, line := range f.overview.BlindSpots {
		s.Unmonitored = append(s.Unmonitored, advice.New(line))
	}
	return s
}

func (f *troubledFleet) Waiting(
	context.Context, string,
) (*reasons.Reason, map[string]*reasons.Reason) {
	return reasons.New(reasons.AwaitsApproval, "", "daily"), map[string]*reasons.Reason{
		f.names[0]: reasons.New(reasons.NoTable, longest("orders")),
		f.names[1]: reasons.New(reasons.TaskFailed)}
}

func (f *troubledFleet) Nodes(context.Context, *state.State) (all []*choirv1.NodeStatus) {
	for i, name := range f.names {
		n := &choirv1.NodeStatus{Name: name, Labels: f.state.Nodes[name].Labels, Present: i != 1,
			Resting: i == 1, LastContactMs: fleetTime.UnixMilli(), Protocol: 4,
			Report: &choirv1.NodeReport{Version: longest("4.0.0"), Mended: true}}
		if i == 2 {
			n.Report.Damage = "its keys are damaged"
		}
		for _, m := range f.overview.Models[:3] {
			n.Uptake = append(n.Uptake, &choirv1.Uptake{Model: m.Model, Version: m.Release - 1,
				Due: m.Release, State: rollout.Blocked, Reason: longest("reason")})
		}
		all = append(all, n)
	}
	return all
}

func (f *troubledFleet) Condition(
	_ context.Context, _ *state.State, node string,
) (*choirv1.Condition, []overview.Alert, *choirv1.Overview) {
	now := fleetTime.UnixMilli()
	if node == f.names[1] {
		return &choirv1.Condition{Withheld: "its rows are protected", RestsUntilMs: now + 3600e3},
			nil, f.overview
	}
	own := &choirv1.ModelCondition{Model: f.overview.Models[1].Model, Metric: "auc",
		Drifted: []*choirv1.DriftedColumn{{Column: longest("amount"), How: "higher", Percent: 90,
			Day: livequality.DayOf(fleetTime)}}}
	for i, p := range f.overview.Models[1].Curve[90-livequality.MaxPoints:] {
		own.Days, own.Rows = append(own.Days, p.Day), append(own.Rows, 120)
		own.Values = append(own.Values, float32(p.Value-.04+.03*math.Sin(float64(i*i))))
	}
	return &choirv1.Condition{DiskLow: true, DiskFreePercent: 5,
		Models: []*choirv1.ModelCondition{own},
		Tables: []*choirv1.TableCondition{{Table: longest("orders"), ImportedMs: now - 99*3600e3,
			ArrivedMs: now - 99*3600e3, UsualGapHours: 24, RefusedMs: now, Refusal: "missing column",
			StillRefused: true}}}, f.summary().Alerts[:2], f.overview
}
