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
	"choir.example/internal/present/rollout"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// maxModelSeries is the maximum number of models for which per-model metrics are exported. If
	// there are more models, the first ones in alphabetical order are used.
	maxModelSeries = 32
	// maxLabelValues limits the number of distinct values of a Prometheus label whose values come
	// from nodes, such as the program version. Less common values are merged into "other".
	maxLabelValues = 8
	// A node renews its certificate days before it expires, so a remaining lifetime below
	// expiresSoon means that renewal has failed.
	expiresSoon = 48 * time.Hour
	// The metrics about all nodes are expensive to compute, so they are cached. The cache stays
	// valid for cacheAgeFactor times as long as the computation took, up to maxCacheAge. With a
	// factor of 50, frequent scrapes use about 2% of one core.
	cacheAgeFactor = 50
	maxCacheAge    = time.Minute
)

// fleetMetrics is a Prometheus collector that exports the federation overview and node counts.
// Revoked nodes are not counted. No label contains a node name, so the number of time series does
// not grow with the number of nodes.
type fleetMetrics struct {
	fetch func() (*state.State, *monitor.Report)
	now   func() time.Time

	// mu guards the cached metrics below. It stays locked while they are recomputed.
	mu          sync.Mutex
	series      gauges
	made, stale time.Time
}

func (c *Coordinator) fleetMetrics() *fleetMetrics {
	return &fleetMetrics{now: c.deps.Now, fetch: func() (*state.State, *monitor.Report) {
		s := c.replica.State()
		// No deadline is needed, because the requests to the other coordinators time out after one
		// second.
		facts := c.facts(context.Background(), s)
		// The metrics do not include the reason why a job is waiting. Skip that lookup, which would
		// send further requests to the other coordinators for each job.
		facts.WhyWaits = func(*state.Job) string { return "" }
		return s, monitor.Assess(facts)
	}}
}

// Describe sends no descriptors, which makes this an unchecked Prometheus collector.
func (*fleetMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect sends the cached series, after recomputing them if the cache has expired.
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

// measure computes the current values of all metrics. It queries the other coordinators only once.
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

// gauges collects the Prometheus gauge values that are returned for one scrape.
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
	g.set("choir_coordinator_nodes_present", "Number of nodes that have recently contacted any "+
		"coordinator.",
		present, nil)
	g.set("choir_coordinator_nodes_blocked", "Number of nodes that cannot install a release or have "+
		"rejected it.",
		blocked, nil)
	g.set("choir_coordinator_nodes_expiring",
		"Number of nodes whose certificate has expired or expires within two days.", expiring, nil)
	for name := range spans {
		g.set("choir_coordinator_nodes_silent", "Number of nodes with no known contact within the "+
			"given period.",
			silent[name], prometheus.Labels{"within": name})
	}
	for version, n := range topCounts(versions) {
		g.set("choir_coordinator_nodes_by_version", "Number of nodes by choir version.", n,
			prometheus.Labels{"version": version})
	}
}

func (g *gauges) setModel(s *state.State, model string, groups []*choirv1.UptakeGroup) {
	const away = "away" // replaces what an offline node has last reported
	states := map[string]float64{rollout.Current: 0, rollout.Behind: 0, rollout.Blocked: 0,
		rollout.Withdrawn: 0, rollout.Unused: 0, rollout.Unknown: 0, away: 0}
	releases := map[string]float64{}
	for _, group := range groups {
		uptake := group.Uptake.State
		release := rollout.Release(group.Uptake)
		if group.Away > 0 {
			uptake = away
			release = away
		}
		states[uptake] += float64(group.Nodes)
		releases[release] += float64(group.Nodes)
	}
	for name, n := range states {
		g.set("choir_coordinator_nodes_by_uptake",
			"Number of nodes by whether they have installed the release intended for them.", n,
			prometheus.Labels{"model": model, "state": name})
	}
	for release, n := range topCounts(releases) {
		g.set("choir_coordinator_nodes_by_release",
			"Number of nodes by the release that they report using.", n,
			prometheus.Labels{"model": model, "release": release})
	}
	newest, _ := s.Newest(model)
	g.set("choir_coordinator_canary", "1 if a canary release is waiting to be promoted or rolled "+
		"back, otherwise 0.",
		boolToFloat(newest.IsCanary()), prometheus.Labels{"model": model})
}

// topCounts limits the number of values of a metric label. It keeps the maxLabelValues entries with
// the largest counts, and sums the remaining entries under the key "other".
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
