package inference

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics holds the Prometheus metrics of a prediction server.
type Metrics struct {
	predictions *prometheus.CounterVec // predicted rows, by model
	// rows whose predicted probability reached the job's alert threshold, by model
	alerts   *prometheus.CounterVec
	failures *prometheus.CounterVec // failed requests, by reason
	latency  prometheus.Histogram   // time spent in the handler per request
}

// NewMetrics creates the metrics and registers them. All counters start at zero.
func NewMetrics(registry prometheus.Registerer) *Metrics {
	m := &Metrics{
		predictions: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "choir_node_predictions_total", Help: "Rows predicted, by model.",
		}, []string{"model"}),
		alerts: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "choir_node_alerts_total",
			Help: "Rows whose predicted probability reached the job's alert threshold, by model.",
		}, []string{"model"}),
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "choir_node_prediction_failures_total",
			Help: "Failed prediction requests, by reason.",
		}, []string{"reason"}),
		latency: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "choir_node_prediction_seconds",
			Help:    "Time to handle a prediction request, excluding network time.",
			Buckets: []float64{.00005, .0001, .00025, .0005, .001, .0025, .005, .01, .025, .1, 1},
		}),
	}
	for _, reason := range failureReasons {
		m.failures.WithLabelValues(reason)
	}
	registry.MustRegister(m.predictions, m.alerts, m.failures, m.latency)
	return m
}

// predicted records a successful request with n rows.
func (m *Metrics) predicted(model string, n int, took time.Duration) {
	m.predictions.WithLabelValues(model).Add(float64(n))
	m.latency.Observe(took.Seconds())
}
