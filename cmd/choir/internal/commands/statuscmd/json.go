package statuscmd

import (
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/present/metricfmt"
	choirv1 "choir.example/proto/choir/v1"
)

// overviewView is the JSON output of `choir status`. Its lists are never null.
type overviewView struct {
	Cluster string `json:"cluster"`
	Time    string `json:"time"`
	// Confirmed is false if the coordinators have no leader. The output then has no information
	// about nodes and models.
	Confirmed  bool        `json:"confirmed"`
	Nodes      uint32      `json:"nodes"`
	Present    uint32      `json:"present"`
	Resting    uint32      `json:"resting"`
	Away       []string    `json:"away"` // the first 20 nodes that are neither present nor resting
	Devices    uint32      `json:"devices,omitempty"`
	Online     uint32      `json:"devices_online,omitempty"`
	Models     []modelView `json:"models"`
	Alerts     []alertView `json:"concerns"`
	BlindSpots []string    `json:"blind_spots"`
}

type modelView struct {
	Model     string   `json:"model"`
	Release   uint64   `json:"release"`
	Released  string   `json:"released,omitempty"`
	Canary    bool     `json:"canary"`
	Job       string   `json:"job"`
	JobState  string   `json:"job_state,omitempty"`
	LastRun   string   `json:"last_run,omitempty"`
	NextRun   string   `json:"next_run,omitempty"`
	Metric    string   `json:"metric,omitempty"`
	AtRelease *float64 `json:"promised"`
	Live      *float64 `json:"live"`
	LiveRows  uint64   `json:"live_rows"`
	LiveNodes uint32   `json:"live_nodes"`
	// LiveRelease is the newest release whose predictions contribute to the live metric.
	LiveRelease uint64        `json:"live_release,omitempty"`
	Blind       string        `json:"blind,omitempty"`
	Serving     uint32        `json:"serving"`
	Due         uint32        `json:"due"`
	Curve       []pointView   `json:"curve"`
	Releases    []releaseView `json:"releases"`
	// LiveBaselines holds the baselines of a live metric that has no scorecard.
	LiveBaselines metricfmt.Quality `json:"live_baselines,omitzero"`
	// LiveIsValidation is true if Live is a masked job's validation metric from its last run.
	LiveIsValidation bool `json:"live_is_validation,omitempty"`
	metricfmt.Standing
}

type pointView struct {
	Day   string  `json:"day"`
	Value float64 `json:"value"`
	Rows  uint64  `json:"rows"`
	Nodes uint32  `json:"nodes"`
}

type releaseView struct {
	Version   uint64   `json:"version"`
	Time      string   `json:"time"`
	AtRelease *float64 `json:"promised"`
}

type alertView struct {
	Kind      string   `json:"kind"`
	Critical  bool     `json:"critical"`
	Text      string   `json:"text"`
	Fix       string   `json:"cure"`
	Model     string   `json:"model,omitempty"`
	Job       string   `json:"job,omitempty"`
	Nodes     []string `json:"nodes"` // the first 20 affected nodes
	NodeCount uint32   `json:"node_count"`
	Jobs      []string `json:"jobs,omitempty"` // all affected jobs, including Job
}

func newOverviewView(o *choirv1.Overview, confirmed bool) overviewView {
	v := overviewView{o.Cluster, cli.Timestamp(o.TimeMs), confirmed, o.Nodes, o.Present, o.Resting,
		append([]string{}, o.Away...), o.Devices, o.DevicesOnline, []modelView{}, []alertView{},
		append([]string{}, o.BlindSpots...)}
	for _, m := range o.Models {
		v.Models = append(v.Models, newModelView(m))
	}
	for _, c := range o.Concerns {
		v.Alerts = append(v.Alerts, alertView{c.Kind, c.Critical, c.Text, c.Cure, c.Model, c.Job,
			append([]string{}, c.Nodes...), c.NodeCount, c.Jobs})
	}
	return v
}

func newModelView(m *choirv1.ModelOverview) modelView {
	v := modelView{Model: m.Model, Release: m.Release, Released: cli.Timestamp(m.ReleasedMs),
		Canary: m.Canary, Job: m.Job, JobState: m.JobState, LastRun: cli.Timestamp(m.LastRunMs),
		NextRun: cli.Timestamp(m.NextRunMs), Metric: m.Promised.GetKey(),
		AtRelease: metricValue(m.Promised),
		Live:      metricValue(m.Live), LiveRows: m.LiveRows, LiveNodes: m.LiveNodes, Blind: m.Blind,
		LiveRelease: m.LiveRelease, LiveIsValidation: m.LiveIsValidation,
		Serving: m.Serving, Due: m.Due, Curve: []pointView{}, Releases: []releaseView{}}
	if m.Live != nil {
		v.Metric, v.LiveBaselines.Figures = m.Live.Key, m.LiveBaselines
	}
	if m.Release > 0 {
		v.Standing = metricfmt.StandingOfModel(m)
	}
	for _, p := range m.Curve {
		day := time.Unix(int64(p.Day)*24*60*60, 0).UTC().Format(time.DateOnly)
		v.Curve = append(v.Curve, pointView{day, p.Value, p.Rows, p.Nodes})
	}
	for _, r := range m.Releases {
		v.Releases = append(v.Releases,
			releaseView{r.Version, cli.Timestamp(r.TimeMs), metricValue(r.Promised)})
	}
	return v
}

func metricValue(f *choirv1.Figure) *float64 {
	if f == nil {
		return nil
	}
	return new(float64(f.Millionths) / 1e6)
}
