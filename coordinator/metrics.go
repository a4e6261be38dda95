package coordinator

import (
	"maps"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/internal/rpc"
	"choir.example/internal/telemetry/scrape"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics is what a coordinator counts, in the names and units that Prometheus expects.
type metrics struct {
	registry     *prometheus.Registry
	updates      *prometheus.CounterVec // taken in here, by outcome
	bytes        prometheus.Counter     // bytes of envelopes received
	rounds       *prometheus.CounterVec // rounds that ended, by how, as this replica's log says
	refused      prometheus.Counter     // handshakes refused
	roundSeconds *prometheus.GaugeVec   // seconds, of the last round that closed, by kind

	void, groupsLeftOut prometheus.Counter // of masked rounds
}

func newMetrics() *metrics {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		updates: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "choir_coordinator_updates_total",
			Help: "Updates that nodes sent to this coordinator, by outcome: committed, given_up or refused.",
		}, []string{"outcome"}),
		bytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_coordinator_received_bytes_total",
			Help: "Bytes of sealed updates received from nodes.",
		}),
		rounds: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "choir_coordinator_rounds_total",
			Help: "Rounds that ended since this coordinator started, by kind and end: closed or abandoned.",
		}, []string{"kind", "end"}),
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_coordinator_handshakes_refused_total",
			Help: "Connections turned away at the handshake.",
		}),
		roundSeconds: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "choir_coordinator_last_round_seconds",
			Help: "How long the last round took that closed since this coordinator started, by kind; " +
				"0 before the first.",
		}, []string{"kind"}),
		void: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_coordinator_void_rounds_total",
			Help: "Masked rounds that used up their number and gave no sum.",
		}),
		groupsLeftOut: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_coordinator_groups_left_out_total",
			Help: "Groups of masked rounds that closed without them.",
		}),
	}
	for _, outcome := range []string{"committed", "given_up", "refused"} {
		// otherwise the first one would not show as a change
		m.updates.WithLabelValues(outcome)
	}
	for _, kind := range []choirv1.RoundKind{choirv1.RoundKind_ROUND_KIND_STATISTICS,
		choirv1.RoundKind_ROUND_KIND_TRAIN, choirv1.RoundKind_ROUND_KIND_EVALUATE} {
		m.rounds.WithLabelValues(rpc.KindName(kind), state.PhaseClosed)
		m.rounds.WithLabelValues(rpc.KindName(kind), state.PhaseAbandoned)
		m.roundSeconds.WithLabelValues(rpc.KindName(kind))
	}
	m.registry.MustRegister(m.updates, m.bytes, m.rounds, m.refused, m.roundSeconds, m.void,
		m.groupsLeftOut)
	return m
}

// observe registers the values that are read when somebody asks.
func (m *metrics) observe(c *Coordinator) {
	gauge := func(name, help string, labels prometheus.Labels, f func() float64) {
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help,
			ConstLabels: labels}, f))
	}
	m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "choir_coordinator_damaged_blobs_total",
		Help: "Models and batches that this coordinator's disk had damaged. They are fetched again.",
	}, c.blobDamage.total), prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "choir_coordinator_damaged_entries_total",
		Help: "Entries and snapshots of raft's log that this coordinator's disk had damaged. A new " +
			"snapshot takes their place.",
	}, c.logDamage.total))
	scrape.RegisterProcess(m.registry, c.deps.Version)
	scrape.RegisterDisk(m.registry, "choir_coordinator", c.cfg.Dir)
	m.registry.MustRegister(newJobRounds(c.replica.State), c.fleetMetrics(),
		newRunMetrics(c.replica.State, c.deps.Now))
	gauge("choir_coordinator_ready", "1 while this coordinator is ready; /readyz says why not.", nil,
		func() float64 { return boolToFloat(c.ready() == nil) })
	holds := func(name, help string, f func(dirSizes) uint64) {
		gauge(name, help, nil, func() float64 { return float64(f(c.diskUsage.get(c.deps.Now()))) })
	}
	holds("choir_coordinator_directory_bytes", "What this coordinator's directory holds.",
		func(h dirSizes) uint64 { return h.bytes })
	holds("choir_coordinator_blobs", "Models and batches on this coordinator's disk.",
		func(h dirSizes) uint64 { return h.blobs })
	holds("choir_coordinator_blob_bytes", "What models and batches take on this coordinator's disk.",
		func(h dirSizes) uint64 { return h.blobBytes })
	gauge("choir_coordinator_leader", "1 while this coordinator leads.", nil, func() float64 {
		leader, _ := c.replica.Leader()
		return boolToFloat(leader == c.cfg.Name)
	})
	gauge("choir_coordinator_term", "Raft's term.", nil,
		func() float64 { return float64(c.replica.Term()) })
	of := func(name, help string, f func(*state.State) int) {
		gauge(name, help, nil, func() float64 { return float64(f(c.replica.State())) })
	}
	of("choir_coordinator_applied_index", "Index of the last entry applied.",
		func(s *state.State) int { return int(s.Index) })
	of("choir_coordinator_voters", "Coordinators by the replicated state.",
		func(s *state.State) int { return len(s.Coordinators) })
	of("choir_coordinator_nodes", "Nodes that are enrolled and not revoked.",
		func(s *state.State) int { return int(countEnrolled(s)) })
	of("choir_coordinator_nodes_declining",
		"Nodes that poll this coordinator, and take part in none of their jobs.", c.presence.Declining)
	of("choir_coordinator_protocol", "Protocol version that the coordinators have agreed on.",
		func(s *state.State) int { return int(s.Speaks()) })
	of("choir_coordinator_records", "Records in the audit log.",
		func(s *state.State) int { return int(s.Log.Size()) })
	for _, name := range []string{state.JobQueued, state.JobRunning, state.JobResting, state.JobPaused,
		state.JobStopped, state.JobFinished, state.JobFailed} {
		gauge("choir_coordinator_jobs", "Jobs by state.", prometheus.Labels{"state": name},
			func() float64 {
				n := 0
				for _, j := range c.replica.State().Jobs {
					if j.Shown() == name && !j.IsQuery() {
						n++
					}
				}
				return float64(n)
			})
	}
	gauge("choir_coordinator_updates_under_way", "Updates here without an outcome yet.", nil,
		func() float64 {
			c.mu.Lock()
			defer c.mu.Unlock()
			return float64(c.load)
		})
	gauge("choir_coordinator_root_expiry_timestamp_seconds",
		"When the root that certified this coordinator ends, in seconds since 1970.", nil,
		func() float64 {
			return float64(c.certificates.Load().root.NotAfter.Unix())
		})
	gauge("choir_coordinator_certificate_expiry_timestamp_seconds",
		"When the first of this coordinator's certificates ends, in seconds since 1970.", nil,
		func() float64 {
			return float64(c.certificates.Load().expires.Unix())
		})
}

func boolToFloat(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

// jobRounds reports how far the running jobs are.
type jobRounds struct {
	state func() *state.State
	round *prometheus.Desc
}

// maxJobSeries bounds the series that jobRounds makes at once. If there are more jobs, the first by
// name are reported.
const maxJobSeries = 100

// newJobRounds uses the label name, because Prometheus sets job itself.
func newJobRounds(s func() *state.State) *jobRounds {
	return &jobRounds{s, prometheus.NewDesc("choir_coordinator_job_round",
		"Last training round that closed, by name of the job, of at most 100 jobs that have not ended.",
		[]string{"name"}, nil)}
}

// Describe and Collect make it a prometheus.Collector.
func (r *jobRounds) Describe(out chan<- *prometheus.Desc) { out <- r.round }
func (r *jobRounds) Collect(out chan<- prometheus.Metric) {
	jobs, exported := r.state().Jobs, 0
	for _, name := range slices.Sorted(maps.Keys(jobs)) {
		if j := jobs[name]; !j.Ended() && !j.IsQuery() && exported < maxJobSeries {
			exported++
			out <- prometheus.MustNewConstMetric(r.round, prometheus.GaugeValue, float64(j.Trained), name)
		}
	}
}
