package outbox

import "github.com/prometheus/client_golang/prometheus"

// Metrics holds the Prometheus metrics for the updates that leave the node.
type Metrics struct {
	sent, sentBytes  prometheus.Counter
	updates          *prometheus.CounterVec // acknowledged updates, by outcome
	masked           prometheus.Counter
	among, threshold prometheus.Gauge // group size and threshold of the last masked update
}

// NewMetrics creates the metrics and registers them with r.
func NewMetrics(r prometheus.Registerer) *Metrics {
	m := &Metrics{
		sent: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_node_sent_updates_total", Help: "Updates that left this machine.",
		}),
		sentBytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_node_sent_bytes_total", Help: "Bytes of encrypted updates that left this machine.",
		}),
		updates: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "choir_node_updates_total",
			Help: "Updates from this node that coordinators acknowledged, by outcome: counted, refused " +
				"or unknown. A masked update is recorded when its round ends, as counted or uncounted.",
		}, []string{"outcome"}),
		masked: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_node_masked_updates_total", Help: "Masked updates that left this machine.",
		}),
		among: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "choir_node_masked_among_nodes",
			Help: "Number of nodes, including this one, in the secure aggregation group of this node's " +
				"last masked update.",
		}),
		threshold: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "choir_node_masked_threshold_nodes",
			Help: "Threshold of this node's last masked update: the minimum number of updates that a sum " +
				"must contain before it can be unmasked.",
		}),
	}
	for _, outcome := range []string{OutcomeCounted, OutcomeRefused, OutcomeUncounted,
		OutcomeUnknown} {
		// Create the counter for each outcome now, with the value 0. Otherwise Prometheus would not
		// see its first increment as an increase.
		m.updates.WithLabelValues(outcome)
	}
	r.MustRegister(m.sent, m.sentBytes, m.updates, m.masked, m.among, m.threshold)
	return m
}

// sending increments the counters for a sent update. The argument is the size of its encrypted
// envelope in bytes.
func (m *Metrics) sending(envelope int) {
	m.sent.Inc()
	m.sentBytes.Add(float64(envelope))
}

// sendingMasked increments the counter of sent masked updates, and records the update's group size
// and threshold.
func (m *Metrics) sendingMasked(p Protection) {
	m.masked.Inc()
	m.among.Set(float64(p.Among))
	m.threshold.Set(float64(p.Threshold))
}

// recordOutcome increments the counter for an update's outcome. It ignores OutcomeReceived, which
// is not final.
func (m *Metrics) recordOutcome(outcome string) {
	if outcome != OutcomeReceived {
		m.updates.WithLabelValues(outcome).Inc()
	}
}
