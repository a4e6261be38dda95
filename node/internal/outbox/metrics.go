package outbox

import "github.com/prometheus/client_golang/prometheus"

// Metrics count what leaves the node.
type Metrics struct {
	sent, sentBytes  prometheus.Counter
	updates          *prometheus.CounterVec // answered updates, by outcome
	masked           prometheus.Counter
	among, threshold prometheus.Gauge // of the last masked update
}

// NewMetrics registers the metrics.
func NewMetrics(r prometheus.Registerer) *Metrics {
	m := &Metrics{
		sent: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_node_sent_updates_total", Help: "Updates that left this machine.",
		}),
		sentBytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_node_sent_bytes_total", Help: "Bytes of sealed updates that left this machine.",
		}),
		updates: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "choir_node_updates_total",
			Help: "Updates of this node that coordinators answered: counted or refused. " +
				"A masked one counts when its round ends, as counted or uncounted.",
		}, []string{"outcome"}),
		masked: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_node_masked_updates_total", Help: "Updates that left this machine masked.",
		}),
		among: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "choir_node_masked_among_nodes",
			Help: "Nodes that masked together with this node's last masked update, itself included.",
		}),
		threshold: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "choir_node_masked_threshold_nodes",
			Help: "Fewest updates in a sum that can unmask this node's last masked update.",
		}),
	}
	for _, outcome := range []string{OutcomeCounted, OutcomeRefused, OutcomeUncounted} {
		m.updates.WithLabelValues(outcome) // start at 0, so that the first one is a change
	}
	r.MustRegister(m.sent, m.sentBytes, m.updates, m.masked, m.among, m.threshold)
	return m
}

// sending counts an update that is sent.
func (m *Metrics) sending(envelope int) {
	m.sent.Inc()
	m.sentBytes.Add(float64(envelope))
}

// sendingMasked counts a masked update that is sent.
func (m *Metrics) sendingMasked(p Protection) {
	m.masked.Inc()
	m.among.Set(float64(p.Among))
	m.threshold.Set(float64(p.Threshold))
}

// recordOutcome counts the final outcome of an update.
func (m *Metrics) recordOutcome(outcome string) {
	if outcome != OutcomeReceived {
		m.updates.WithLabelValues(outcome).Inc()
	}
}
