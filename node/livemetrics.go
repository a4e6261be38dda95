package node

import (
	"slices"

	"choir.example/node/internal/livemetrics"

	"github.com/prometheus/client_golang/prometheus"
)

// liveMetricsCollector collects the newest live quality of the models in use.
type liveMetricsCollector struct{ watch *livemetrics.Monitor }

// Describe names no metrics in advance, which Prometheus allows.
func (liveMetricsCollector) Describe(chan<- *prometheus.Desc) {}

func (m liveMetricsCollector) Collect(out chan<- prometheus.Metric) {
	set := func(name, help string, value *float64, labels prometheus.Labels) {
		if value == nil {
			return
		}
		one, err := prometheus.NewConstMetric(prometheus.NewDesc(name, help, nil, labels),
			prometheus.GaugeValue, *value)
		if err == nil { // a name that is not UTF-8 cannot be a label
			out <- one
		}
	}
	for _, q := range m.watch.Reports() {
		for _, d := range slices.Backward(q.Days) {
			if d.Shared == nil {
				continue
			}
			for answer, value := range map[string]*float64{"shared": d.Shared, "personal": d.Personal} {
				set("choir_node_live_quality", "A model's metric on the rows of the last day that tells.",
					value, prometheus.Labels{"model": q.Model, "metric": q.Metric, "answer": answer})
			}
			of := prometheus.Labels{"model": q.Model}
			set("choir_node_live_rows", "Rows of that day.", new(float64(d.Rows)), of)
			set("choir_node_live_day_timestamp_seconds", "When that day began, in seconds since 1970.",
				new(float64(d.Day.Unix())), of)
			break
		}
		for _, of := range q.Newest {
			source := map[bool]string{false: "rows", true: "requests"}[of.Requests]
			for _, c := range of.Columns {
				set("choir_node_column_drift", "Drift from the rows that the release learnt from, 0 to 1.",
					&c.Drift, prometheus.Labels{"model": q.Model, "source": source, "column": c.Name})
				for kind, share := range map[string]float64{"missing": c.Missing, "unknown": c.Unknown,
					"out_of_range": c.OutOfRange} {
					set("choir_node_column_share", "Share of a column's values that are of a kind.", &share,
						prometheus.Labels{"model": q.Model, "source": source, "column": c.Name, "kind": kind})
				}
			}
		}
	}
}
