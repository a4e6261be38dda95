package node

import (
	"slices"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/internal/livemetrics"

	"github.com/prometheus/client_golang/prometheus"
)

// trainingSample defers the use of n.live, which is created after the prediction server.
func (n *Node) trainingSample(m *model.Model) []schemas.Row { return n.live.TrainingSample(m) }

// logHeader does the same for the prediction log.
func (n *Node) logHeader(m *model.Model) predictionlog.Header { return n.live.LogHeader(m) }

// liveMetricsCollector exports the latest live metrics of the served models to Prometheus.
type liveMetricsCollector struct{ watch *livemetrics.Monitor }

// Describe deliberately sends no metric descriptors. Prometheus then treats the collector as
// unchecked, and accepts whichever metrics Collect sends.
func (liveMetricsCollector) Describe(chan<- *prometheus.Desc) {}

func (m liveMetricsCollector) Collect(out chan<- prometheus.Metric) {
	set := func(name, help string, value *float64, labels prometheus.Labels) {
		if value == nil {
			return
		}
		one, err := prometheus.NewConstMetric(prometheus.NewDesc(name, help, nil, labels),
			prometheus.GaugeValue, *value)
		// NewConstMetric fails if a label value is not valid UTF-8. Such a metric is skipped.
		if err == nil {
			out <- one
		}
	}
	for _, q := range m.watch.Reports() {
		for _, d := range slices.Backward(q.Days) {
			if d.Shared == nil || d.Open > d.Rows {
				continue
			}
			for answer, value := range map[string]*float64{"shared": d.Shared, "personal": d.Personal} {
				set("choir_node_live_quality", "A model's live metric on the most recent day with enough rows.",
					value, prometheus.Labels{"model": q.Model, "metric": q.Metric, "answer": answer})
			}
			of := prometheus.Labels{"model": q.Model}
			set("choir_node_live_rows", "Number of rows on the day that choir_node_live_quality refers to.",
				new(float64(d.Rows)), of)
			set("choir_node_live_day_timestamp_seconds",
				"Start of the day that choir_node_live_quality refers to, in seconds since 1970.",
				new(float64(d.Day.Unix())), of)
			break
		}
		for _, of := range q.Newest {
			source := map[bool]string{false: "rows", true: "requests"}[of.Requests]
			for _, c := range of.Columns {
				set("choir_node_column_drift", "Drift of a column from the release's training rows, "+
					"from 0 to 1.",
					&c.Drift, prometheus.Labels{"model": q.Model, "source": source, "column": c.Name})
				for kind, share := range map[string]float64{"missing": c.Missing, "unknown": c.Unknown,
					"out_of_range": c.OutOfRange} {
					set("choir_node_column_share", "Fraction of a column's values that are missing, unknown or "+
						"out of range.", &share,
						prometheus.Labels{"model": q.Model, "source": source, "column": c.Name, "kind": kind})
				}
			}
		}
	}
}
