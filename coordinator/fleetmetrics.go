package coordinator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"choir.example/coordinator/internal/monitor"
	"choir.example/coordinator/state"
	"choir.example/internal/present/rollout"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	maxModelSeries = 32 // that have series of their own, the first by name
	maxLabelValues = 8  // of a label that nodes choose; rarer ones count as "other"
	// A node renews its certificate days before its end, so less than this means that it could not.
	expiresSoon = 48 * time.Hour
	// The series of a fleet are reused for this multiple of the time that they took, so that scrapes
	// cost a fiftieth of a core, but for maxCacheAge at most.
	cacheAgeFactor = 50
	maxCacheAge    = time.Minute
)

// fleetMetrics gives the overview, and counts the nodes that are not revoked. No label names a
// node, so the number of series does not grow with the fleet.
type fleetMetrics struct {
	fetch func() (*state.State, *monitor.Report)
	now   func() time.Time

	mu          sync.Mutex // guards the fields below, and is held while they are renewed
	series      gauges
	made, stale time.Time
}

func (c *Coordinator) fleetMetrics() *fleetMetrics {
	return &fleetMetrics{now: c.deps.Now, fetch: func() (*state.State, *monitor.Report) {
		s := c.replica.State()
		facts := c.facts(context.Background(), s) // asking the others takes a second at most
		// No series has a text, and this one would ask them again for each job.
		facts.WhyWaits = func(*state.Job) string { return "" }
		return s, monitor.Assess(facts)
	}}
}

// Describe names no metrics in advance, which Prometheus allows.
func (*fleetMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect gives the last series again while they are fresh.
func (m *fleetMetrics) Collect(out chan<- prometheus.Metric) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if began := m.now(); began.Before(m.made) || !began.Before(m.stale) {
		m.series, m.made = m.measure(), began
		m.stale = began.Add(min(cacheAgeFactor*m.now().Sub(began), maxCacheAge))
	}
	for _, one := range m.series {
		out <- one
	}
}

// measure asks the other coordinators once for all series.
func (m *fleetMetrics) measure() (g gauges) {
	s, report := m.fetch()
	var nodes []*choirv1.NodeStatus
	for _, n := range report.Nodes() {
		nodes = append(nodes, n.NodeStatus)
	}
	g.setOverview(report.Overview)
	g.setStates(report.Nodes())
	g.setNodes(nodes, time.UnixMilli(report.Overview.TimeMs))
	models := modelNames(s)
	for _, model := range models[:min(len(models), maxModelSeries)] {
		g.setModel(s, model, rollout.Groups(nodes, model))
	}
	return g
}

// gauges takes the series of one scrape.
type gauges []prometheus.Metric

func (g *gauges) set(name, help string, value float64, labels prometheus.Labels) {
	*g = append(*g, prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels),
		prometheus.GaugeValue, value))
}

func (g *gauges) setNodes(nodes []*choirv1.NodeStatus, now time.Time) {
	var present, blocked, expiring float64
	silent, versions := map[string]float64{}, map[string]float64{}
	spans := map[string]time.Duration{"1h": time.Hour, "1d": 24 * time.Hour, "7d": 168 * time.Hour}
	for _, n := range nodes {
		present += boolToFloat(n.Present)
		blocked += boolToFloat(n.Report.GetTrouble() != "" || slices.ContainsFunc(n.Uptake,
			func(u *choirv1.Uptake) bool { return u.State == rollout.Blocked }))
		expiring += boolToFloat(n.CertificateExpiresMs > 0 &&
			n.CertificateExpiresMs < now.Add(expiresSoon).UnixMilli())
		for name, d := range spans {
			silent[name] += boolToFloat(n.LastContactMs < now.Add(-d).UnixMilli())
		}
		versions[cmp.Or(strings.ToValidUTF8(n.Report.GetVersion(), "?"), "unknown")]++
	}
	g.set("choir_coordinator_nodes_present", "Nodes that any coordinator has heard lately.",
		present, nil)
	g.set("choir_coordinator_nodes_blocked", "Nodes that cannot take a release, or refuse it.",
		blocked, nil)
	g.set("choir_coordinator_nodes_expiring",
		"Nodes whose certificate ends within two days, or has ended.", expiring, nil)
	for name := range spans {
		g.set("choir_coordinator_nodes_silent", "Nodes without a known contact within this time.",
			silent[name], prometheus.Labels{"within": name})
	}
	for version, n := range topCounts(versions) {
		g.set("choir_coordinator_nodes_by_version", "Nodes by the version of their program.", n,
			prometheus.Labels{"version": version})
	}
}

func (g *gauges) setModel(s *state.State, model string, groups []*choirv1.UptakeGroup) {
	states := map[string]float64{rollout.Current: 0, rollout.Behind: 0, rollout.Blocked: 0,
		rollout.Withdrawn: 0, rollout.Unused: 0, rollout.Unknown: 0}
	releases := map[string]float64{}
	for _, group := range groups {
		states[group.Uptake.State] += float64(group.Nodes)
		releases[rollout.Release(group.Uptake)] += float64(group.Nodes)
	}
	for name, n := range states {
		g.set("choir_coordinator_nodes_by_uptake",
			"Nodes by whether they have the release that is meant for them.", n,
			prometheus.Labels{"model": model, "state": name})
	}
	for release, n := range topCounts(releases) {
		g.set("choir_coordinator_nodes_by_release", "Nodes by the release that they report.", n,
			prometheus.Labels{"model": model, "release": release})
	}
	newest, _ := s.Newest(model)
	g.set("choir_coordinator_canary", "1 while a canary waits for a promotion or a rollback.",
		boolToFloat(newest.IsCanary()), prometheus.Labels{"model": model})
}

// topCounts keeps the maxLabelValues largest counts, and adds up the rest as "other".
func topCounts(counts map[string]float64) map[string]float64 {
	names := slices.Collect(maps.Keys(counts))
	slices.SortStableFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b))
	})
	out := map[string]float64{}
	for i, name := range names {
		if i < maxLabelValues {
			out[name] += counts[name]
		} else {
			out["other"] += counts[name]
		}
	}
	return out
}
