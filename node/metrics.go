package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"choir.example/internal/metrics/scrape"
	"choir.example/internal/rpc"
	"choir.example/node/inference"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/masking"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// metrics are the node's counters, with Prometheus's names and units.
type metrics struct {
	registry    *prometheus.Registry
	rounds      *prometheus.CounterVec // tasks, by kind and result
	sent        prometheus.Counter     // sent updates
	updates     *prometheus.CounterVec // answered updates, by outcome
	sentBytes   prometheus.Counter     // size of sealed envelopes
	refused     prometheus.Counter     // refused releases
	predictions *inference.Metrics

	masked, dropped  prometheus.Counter // masked updates; masked rounds that the node left
	among, threshold prometheus.Gauge   // of the last masked update
}

func newMetrics() *metrics {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		rounds: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "choir_node_tasks_total",
			Help: "Tasks that coordinators gave this node, by kind and result.",
		}, []string{"kind", "result"}),
		sent: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_node_sent_updates_total", Help: "Updates that left this machine.",
		}),
		updates: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "choir_node_updates_total",
			Help: "Updates of this node that coordinators answered: counted or refused. " +
				"A masked one counts when its round ends, as counted or uncounted.",
		}, []string{"outcome"}),
		sentBytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_node_sent_bytes_total", Help: "Bytes of sealed updates that left this machine.",
		}),
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "choir_node_releases_refused_total", Help: "Releases that this node could not take.",
		}),
	}
	for _, outcome := range []string{OutcomeCounted, OutcomeRefused, OutcomeUncounted} {
		// start at 0, so that the first one is a change
		m.updates.WithLabelValues(outcome)
	}
	for _, kind := range []choirv1.RoundKind{choirv1.RoundKind_ROUND_KIND_STATISTICS,
		choirv1.RoundKind_ROUND_KIND_TRAIN, choirv1.RoundKind_ROUND_KIND_EVALUATE} {
		m.rounds.WithLabelValues(rpc.KindName(kind), "done")
		m.rounds.WithLabelValues(rpc.KindName(kind), "not_done")
	}
	m.registry.MustRegister(m.rounds, m.sent, m.updates, m.sentBytes, m.refused)
	m.addMasks()
	m.predictions = inference.NewMetrics(m.registry)
	return m
}

// task counts a task by its result.
func (m *metrics) task(kind choirv1.RoundKind, err error) {
	result := "done"
	if err != nil {
		result = "not_done"
	}
	m.rounds.WithLabelValues(rpc.KindName(kind), result).Inc()
}

// sending counts an update that is sent.
func (m *metrics) sending(envelope int) {
	m.sent.Inc()
	m.sentBytes.Add(float64(envelope))
}

func (m *metrics) addMasks() {
	m.masked = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "choir_node_masked_updates_total", Help: "Updates that left this machine masked."})
	m.dropped = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "choir_node_masked_dropouts_total",
		Help: "Masked rounds that this node left after it had announced its keys."})
	m.among = prometheus.NewGauge(prometheus.GaugeOpts{Name: "choir_node_masked_among_nodes",
		Help: "Nodes that masked together with this node's last masked update, itself included."})
	m.threshold = prometheus.NewGauge(prometheus.GaugeOpts{Name: "choir_node_masked_threshold_nodes",
		Help: "Fewest updates in a sum that can unmask this node's last masked update."})
	m.registry.MustRegister(m.masked, m.dropped, m.among, m.threshold)
}

// sendingMasked counts a masked update that is sent.
func (m *metrics) sendingMasked(r masking.Round) {
	m.masked.Inc()
	m.among.Set(float64(r.Among))
	m.threshold.Set(float64(r.Threshold))
}

// answered counts the final outcome of an update.
func (m *metrics) answered(outcome string) {
	if outcome != OutcomeReceived {
		m.updates.WithLabelValues(outcome).Inc()
	}
}

// observe registers metrics that are read on request.
func (m *metrics) observe(n *Node) {
	gauge := func(name, help string, labels prometheus.Labels, f func() float64) {
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help,
			ConstLabels: labels}, f))
	}
	scrape.About(m.registry, n.deps.Version)
	scrape.Disk(m.registry, "choir_node", n.cfg.Dir)
	gauge("choir_node_ready", "1 while this node is ready; /readyz says why not.", nil,
		func() float64 {
			if n.ready() != nil {
				return 0
			}
			return 1
		})
	gauge("choir_node_certificate_expiry_timestamp_seconds",
		"When this node's certificate ends, in seconds since 1970.", nil,
		func() float64 { return float64(n.client.Leaf().NotAfter.Unix()) })
	gauge("choir_node_root_expiry_timestamp_seconds",
		"When the federation's root ends, in seconds since 1970.", nil,
		func() float64 { return float64(n.id.Trusted().NotAfter.Unix()) })
	gauge("choir_node_audit_head_records", "Records under the newest verified head of the audit log.",
		nil, func() float64 { return float64(n.witness.Records()) })
	gauge("choir_node_audit_fork", "1 if this node has seen a fork of the audit log.", nil,
		func() float64 { return float64(min(len(n.witness.Fork()), 1)) })
	gauge("choir_node_updates_waiting", "Updates that are kept until there is an answer about them.",
		nil, func() float64 {
			names, _ := n.spool.names()
			return float64(len(names))
		})
	gauge("choir_node_damaged_rows", "Rows in the store that cannot be read.", nil,
		func() (rows float64) {
			all, _ := n.tables.All() // the next gauge tells of the others
			for _, table := range all {
				rows += float64(table.DamagedRows())
			}
			return rows
		})
	gauge("choir_node_store_damaged", "1 if a table takes no more rows because its file is damaged.",
		nil, func() float64 {
			all, err := n.tables.All()
			if err != nil || slices.ContainsFunc(all, (*store.Store).FileDamaged) {
				return 1
			}
			return 0
		})
	for _, part := range store.Parts() {
		gauge("choir_node_rows", "Rows in the store, by part.", prometheus.Labels{"part": string(part)},
			func() float64 { return float64(rowsOf(n.tables.List())[part]) })
	}
	m.registry.MustRegister(tableRows{n.tables, prometheus.NewDesc("choir_node_table_rows",
		"Rows in the store, by table and part.", []string{"table", "part"}, nil)})
}

// tableRows collects the numbers of rows of the tables that exist at the moment.
type tableRows struct {
	tables *store.Tables
	desc   *prometheus.Desc
}

func (t tableRows) Describe(out chan<- *prometheus.Desc) { out <- t.desc }

func (t tableRows) Collect(out chan<- prometheus.Metric) {
	for _, table := range t.tables.List() {
		for part, rows := range table.Rows {
			m, err := prometheus.NewConstMetric(t.desc, prometheus.GaugeValue, float64(rows), table.Name,
				string(part))
			if err == nil { // a name that is not UTF-8 cannot be a label
				out <- m
			}
		}
	}
}

// health is the server for monitoring.
type health struct {
	listener net.Listener
	http     *http.Server
}

func (n *Node) newHealth(address string) (*health, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen for health and metrics on %s (is the port in use?): %w", address,
			err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz",
		func(w http.ResponseWriter,
			_ *http.Request) {
			inference.Reply(w, http.StatusOK, map[string]bool{"ok": true})
		})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := n.ready(); err != nil {
			inference.ReplyError(w, http.StatusServiceUnavailable, err)
			return
		}
		inference.Reply(w, http.StatusOK, struct {
			Ready   bool   `json:"ready"`
			Damaged string `json:"damaged,omitempty"` // damage in its data, which predictions do not need
		}{true, n.tables.Damage()})
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(n.metrics.registry, promhttp.HandlerOpts{}))
	h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !inference.IsLoopbackHost(r.Host) {
			inference.ReplyError(w, http.StatusForbidden,
				fmt.Errorf("host %q is refused; use localhost or a loopback address", r.Host))
			return
		}
		mux.ServeHTTP(w, r)
	})
	return &health{l, &http.Server{Handler: h, ReadHeaderTimeout: 5 * time.Second}}, nil
}

func (h *health) start(log *slog.Logger) (stop func()) {
	return inference.StartHTTP(log, "health and metrics", h.http,
		func() error { return h.http.Serve(h.listener) })
}

// startScraped serves metrics to collectors on other machines until the returned function is
// called.
func (n *Node) startScraped() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := n.scraped.Serve(ctx); err != nil {
			n.deps.Log.Error("metrics are not served any more", "error", err)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// ready explains why the node cannot work now. It returns nil if it can.
func (n *Node) ready() error {
	if now := n.deps.Now(); now.After(n.client.Leaf().NotAfter) {
		return identity.ClockError(fmt.Errorf("the certificate expired at %s: %w",
			n.client.Leaf().NotAfter.UTC().Format(time.DateTime), seal.ErrExpired), now)
	}
	if err := n.tables.Ready(); err != nil {
		return err
	}
	if err := n.client.CheckReachable(); err != nil {
		return err
	}
	if why := n.releaseTrouble(); why != nil {
		return fmt.Errorf("the node cannot take releases: %w", why)
	}
	return nil
}
