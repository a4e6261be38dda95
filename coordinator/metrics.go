package coordinator

import (
	"maps"
	"slices"

	"choir.example/internal/rpc"
	"choir.example/internal/state"
	"choir.example/internal/telemetry/scrape"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics holds a coordinator's Prometheus metrics.
type metrics struct {
	registry     *prometheus.Registry
	updates      *prometheus.CounterVec // updates received by this coordinator, by outcome
	bytes        prometheus.Counter     // bytes of encrypted updates received
	rounds       *prometheus.CounterVec // number of rounds that have ended, by kind and outcome
	refused      prometheus.Counter     // rejected TLS handshakes
	roundSeconds *prometheus.GaugeVec   // duration of the last closed round, by kind

	// Counters for masked rounds. `void` counts the void rounds. groupsLeftOut counts the secure
	// aggregation groups that were excluded from a round's sum.
	void, groupsLeftOut prometheus.Counter
}

func newMetrics() *metrics {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		updates: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "choir_coordinator_updates_total",
			Help: "Number of updates that nodes sent to this coordinator, by outcome: committed, " +
				"given_up or refused.",
		}, []string{"outcome"}),
		bytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_coordinator_received_bytes_total",
			Help: "Bytes of encrypted updates received from nodes.",
		}),
		rounds: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "choir_coordinator_rounds_total",
			Help: "Number of rounds that have ended since this coordinator started, by kind and by how " +
				"they ended (closed or abandoned).",
		}, []string{"kind", "end"}),
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_coordinator_handshakes_refused_total",
			Help: "Number of connections rejected during the TLS handshake.",
		}),
		roundSeconds: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "choir_coordinator_last_round_seconds",
			Help: "Duration in seconds of the last closed round of each kind; 0 if none has closed since " +
				"this coordinator started.",
		}, []string{"kind"}),
		void: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_coordinator_void_rounds_total",
			Help: "Number of masked rounds that produced no sum and cannot be retried.",
		}),
		groupsLeftOut: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_coordinator_groups_left_out_total",
			Help: "Number of groups that were excluded from the sum of a closed masked round.",
		}),
	}
	for _, outcome := range []string{"committed", "given_up", "refused"} {
		// Create each Prometheus series now, with the value 0. Otherwise it would first appear with
		// a non-zero value, and queries would miss the first increase.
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

// observe registers the metrics whose values are computed at scrape time.
func (m *metrics) observe(c *Coordinator) {
	gauge := func(name, help string, labels prometheus.Labels, f func() float64) {
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help,
			ConstLabels: labels}, f))
	}
	m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "choir_coordinator_damaged_blobs_total",
		Help: "Number of damaged models and batches found on this coordinator's disk. They are fetched " +
			"again from other coordinators.",
	}, c.blobDamage.total), prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "choir_coordinator_damaged_entries_total",
		Help: "Number of damaged Raft log entries and snapshots found on this coordinator's disk. A " +
			"new snapshot replaces them.",
	}, c.logDamage.total))
	scrape.RegisterProcess(m.registry, c.deps.Version)
	scrape.RegisterDisk(m.registry, "choir_coordinator", c.cfg.Dir)
	m.registry.MustRegister(newJobRounds(c.replica.State), c.fleetMetrics(),
		newRunMetrics(c.replica.State, c.deps.Now))
	gauge("choir_coordinator_ready", "1 if this coordinator is ready, otherwise 0; /readyz reports "+
		"the reason.", nil,
		func() float64 { return boolToFloat(c.ready() == nil) })
	holds := func(name, help string, f func(dirSizes) uint64) {
		gauge(name, help, nil, func() float64 { return float64(f(c.diskUsage.get(c.deps.Now()))) })
	}
	holds("choir_coordinator_directory_bytes", "Total size of this coordinator's directory in bytes.",
		func(h dirSizes) uint64 { return h.bytes })
	holds("choir_coordinator_blobs", "Number of models and batches on this coordinator's disk.",
		func(h dirSizes) uint64 { return h.blobs })
	holds("choir_coordinator_blob_bytes", "Total size in bytes of the models and batches on this "+
		"coordinator's disk.",
		func(h dirSizes) uint64 { return h.blobBytes })
	gauge("choir_coordinator_leader", "1 if this coordinator is the leader, otherwise 0.",
		nil, func() float64 {
			leader, _ := c.replica.Leader()
			return boolToFloat(leader == c.cfg.Name)
		})
	gauge("choir_coordinator_term", "Current Raft term.", nil,
		func() float64 { return float64(c.replica.Term()) })
	of := func(name, help string, f func(*state.State) int) {
		gauge(name, help, nil, func() float64 { return float64(f(c.replica.State())) })
	}
	of("choir_coordinator_applied_index", "Index of the last applied Raft log entry.",
		func(s *state.State) int { return int(s.Index) })
	of("choir_coordinator_voters", "Number of coordinators in the replicated state.",
		func(s *state.State) int { return len(s.Coordinators) })
	of("choir_coordinator_nodes", "Number of nodes that are enrolled and not revoked.",
		func(s *state.State) int { return int(countEnrolled(s)) })
	of("choir_coordinator_devices", "Number of devices that are enrolled and not revoked.",
		(*state.State).DeviceCount)
	of("choir_coordinator_nodes_declining",
		"Number of nodes that poll this coordinator but decline all of their jobs.", c.presence.Declining)
	of("choir_coordinator_protocol", "Protocol version that the coordinators have agreed on.",
		func(s *state.State) int { return int(s.Speaks()) })
	of("choir_coordinator_records", "Number of records in the audit log.",
		func(s *state.State) int { return int(s.Log.Size()) })
	for _, name := range []string{state.JobQueued, state.JobRunning, state.JobResting, state.JobPaused,
		state.JobStopped, state.JobFinished, state.JobFailed} {
		gauge("choir_coordinator_jobs", "Number of jobs by state.", prometheus.Labels{"state": name},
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
	gauge("choir_coordinator_updates_under_way",
		"Number of updates that this coordinator is still processing.", nil,
		func() float64 {
			c.mu.Lock()
			defer c.mu.Unlock()
			return float64(c.load)
		})
	gauge("choir_coordinator_root_expiry_timestamp_seconds",
		"Expiry time of the root certificate that certified this coordinator, in Unix seconds.", nil,
		func() float64 {
			return float64(c.certificates.Load().root.NotAfter.Unix())
		})
	gauge("choir_coordinator_certificate_expiry_timestamp_seconds",
		"Earliest expiry time of this coordinator's certificates, in Unix seconds.", nil,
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

// jobRounds is a Prometheus collector for the current round of each unfinished job.
type jobRounds struct {
	state func() *state.State
	round *prometheus.Desc
}

// maxJobSeries is the maximum number of jobs for which jobRounds exports a Prometheus series. If
// there are more jobs, the first ones in name order are exported.
const maxJobSeries = 100

// newJobRounds returns a jobRounds collector. Its label is called "name", because Prometheus sets
// the label "job" itself.
func newJobRounds(s func() *state.State) *jobRounds {
	return &jobRounds{s, prometheus.NewDesc("choir_coordinator_job_round",
		"Last closed training round of each unfinished job, for at most 100 jobs.",
		[]string{"name"}, nil)}
}

// Describe implements prometheus.Collector.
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
