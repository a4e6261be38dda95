package worker

import (
	"choir.example/internal/rpc"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics holds the Prometheus metrics for a worker's tasks.
type Metrics struct {
	tasks   *prometheus.CounterVec // number of tasks, by kind and result
	dropped prometheus.Counter     // number of masked rounds that the node left before they finished
}

// NewMetrics creates the metrics and registers them with r.
func NewMetrics(r prometheus.Registerer) *Metrics {
	m := &Metrics{
		tasks: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "choir_node_tasks_total",
			Help: "Tasks that coordinators assigned to this node, by kind and result.",
		}, []string{"kind", "result"}),
		dropped: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_node_masked_dropouts_total",
			Help: "Masked rounds that this node dropped out of after it had announced its keys.",
		}),
	}
	for _, kind := range []choirv1.RoundKind{choirv1.RoundKind_ROUND_KIND_STATISTICS,
		choirv1.RoundKind_ROUND_KIND_TRAIN, choirv1.RoundKind_ROUND_KIND_EVALUATE} {
		m.tasks.WithLabelValues(rpc.KindName(kind), "done")
		m.tasks.WithLabelValues(rpc.KindName(kind), "not_done")
	}
	r.MustRegister(m.tasks, m.dropped)
	return m
}

// task increments the counter of tasks of the given kind. The result label is "done" if err is nil,
// and "not_done" otherwise.
func (m *Metrics) task(kind choirv1.RoundKind, err error) {
	result := "done"
	if err != nil {
		result = "not_done"
	}
	m.tasks.WithLabelValues(rpc.KindName(kind), result).Inc()
}
