package node

import (
	"context"
	"slices"
	"sync"

	"choir.example/internal/telemetry/scrape"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/worker"
	"choir.example/node/store"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics holds the node's Prometheus registry and metrics.
type metrics struct {
	registry        *prometheus.Registry
	tasks           *worker.Metrics
	updates         *outbox.Metrics
	predictions     *inference.Metrics
	refusedReleases prometheus.Counter
}

func newMetrics() *metrics {
	r := prometheus.NewRegistry()
	m := &metrics{
		registry: r, tasks: worker.NewMetrics(r), updates: outbox.NewMetrics(r),
		predictions: inference.NewMetrics(r),
		refusedReleases: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_node_releases_refused_total", Help: "Releases that this node could not install.",
		}),
	}
	r.MustRegister(m.refusedReleases)
	return m
}

// observe registers the metrics that are computed at scrape time.
func (m *metrics) observe(n *Node) {
	gauge := func(name, help string, labels prometheus.Labels, f func() float64) {
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help,
			ConstLabels: labels}, f))
	}
	scrape.RegisterProcess(m.registry, n.deps.Version)
	scrape.RegisterDisk(m.registry, "choir_node", n.cfg.Dir)
	gauge("choir_node_ready", "1 while this node is ready. If it is 0, /readyz gives the reason.", nil,
		func() float64 {
			if n.ready() != nil {
				return 0
			}
			return 1
		})
	gauge("choir_node_certificate_expiry_timestamp_seconds",
		"When this node's certificate expires, in seconds since 1970.", nil,
		func() float64 { return float64(n.client.Leaf().NotAfter.Unix()) })
	gauge("choir_node_root_expiry_timestamp_seconds",
		"When the federation's root certificate expires, in seconds since 1970.", nil,
		func() float64 { return float64(n.id.Trusted().NotAfter.Unix()) })
	gauge("choir_node_audit_head_records", "Number of audit log records covered by the newest "+
		"verified log head.",
		nil, func() float64 { return float64(n.witness.Records()) })
	gauge("choir_node_audit_fork", "1 if this node has seen a fork of the audit log.", nil,
		func() float64 { return float64(min(len(n.witness.Fork()), 1)) })
	gauge("choir_node_updates_waiting", "Updates that are waiting for a receipt or refusal from a "+
		"coordinator.",
		nil, func() float64 {
			names, _ := n.outbox.Spool.Names()
			return float64(len(names))
		})
	gauge("choir_node_damaged", "1 while this node has damage that it cannot repair automatically.",
		nil,
		func() float64 { return float64(min(len(n.damages()), 1)) })
	gauge("choir_node_damaged_rows", "Rows in the store that cannot be read.", nil,
		func() (rows float64) {
			// The error can be ignored, because the choir_node_store_damaged gauge reports tables
			// that cannot be opened.
			all, _ := n.tables.All()
			for _, table := range all {
				rows += float64(table.DamagedRows())
			}
			return rows
		})
	gauge("choir_node_store_damaged", "1 if a table cannot accept more rows because its file is "+
		"damaged.",
		nil, func() float64 {
			all, err := n.tables.All()
			if err != nil || slices.ContainsFunc(all, (*store.Store).FileDamaged) {
				return 1
			}
			return 0
		})
	for _, part := range store.Parts() {
		gauge("choir_node_rows", "Rows in the store, by split.", prometheus.Labels{"part": string(part)},
			func() float64 { return float64(countRows(n.tables.List())[part]) })
	}
	m.registry.MustRegister(liveMetricsCollector{n.live}, newAlertCollector(n.alerts))
	m.registry.MustRegister(rowCountCollector{n.tables, prometheus.NewDesc("choir_node_table_rows",
		"Rows in the store, by table and split.", []string{"table", "part"}, nil)})
}

// rowCountCollector exports the row counts of the tables that exist at scrape time.
type rowCountCollector struct {
	tables *store.Tables
	desc   *prometheus.Desc
}

func (t rowCountCollector) Describe(out chan<- *prometheus.Desc) { out <- t.desc }

func (t rowCountCollector) Collect(out chan<- prometheus.Metric) {
	for _, table := range t.tables.List() {
		for part, rows := range table.Rows {
			m, err := prometheus.NewConstMetric(t.desc, prometheus.GaugeValue, float64(rows), table.Name,
				string(part))
			// NewConstMetric fails if a label value is not valid UTF-8. Such a metric is skipped.
			if err == nil {
				out <- m
			}
		}
	}
}

// startMetricsServer serves metrics to collectors on other machines until stop is called.
func (n *Node) startMetricsServer() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := n.metricsServer.Serve(ctx); err != nil {
			n.deps.Log.Error("the metrics server has stopped", "error", err)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}
