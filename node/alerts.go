package node

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"choir.example/internal/alerts"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/overview"
	"choir.example/node/internal/acceptance"
	"choir.example/node/store"

	"github.com/prometheus/client_golang/prometheus"
)

// Alert is a problem that the node's owner should fix. See [choir.example/internal/alerts.Alert].
type Alert = alerts.Alert

// alerts returns the owner's alerts, most severe first. The result is never nil. It ignores the
// privacy policy, which limits only what Node.condition reports.
func (n *Node) alerts() []Alert {
	all := append([]Alert{}, alerts.Imports(n.tableConditions(), n.deps.Now())...)
	if fork, ok := n.witness.ForkAlert(); ok {
		all = append(all, fork)
	}
	all = append(all, n.damageAlerts()...)
	all = append(all, n.budget.restores.Alerts()...)
	all = append(all, n.trainer.Columns.Alerts(context.Background())...)
	all = append(all, n.trainer.Runs.Alerts()...)
	if _, low := n.freeDisk(); low {
		all = append(all, alerts.LowDisk())
	}
	tables, _ := n.tables.All() // tables that cannot be opened count as damage
	for _, table := range tables {
		all = append(all, labelAlerts(table)...)
	}
	all = append(all, n.modelAlerts(n.schemasByModel())...)
	codes := alerts.NodeCodes()
	slices.SortStableFunc(all, func(a, b Alert) int {
		return cmp.Or(slices.Index(codes, a.Code)-slices.Index(codes, b.Code),
			cmp.Compare(a.Model, b.Model))
	})
	return all
}

func labelAlerts(table *store.Store) (all []Alert) {
	for _, w := range table.StuckLabels() {
		all = append(all, Alert{Code: overview.Labels, Table: w.Table, Text: w.Text}.WithFix(w.Fix))
	}
	return all
}

// modelAlerts returns the alerts of the given served models.
func (n *Node) modelAlerts(models map[string]*schemas.Schema) (all []Alert) {
	validation := map[string]*livequality.Headline{}
	for _, r := range n.evaluator.Results() {
		validation[r.Model] = r.Headline()
	}
	for name, schema := range models {
		live := n.live.Alerts(name, schema.Name, validation[name])
		if stale := n.staleHistory(name, schema); stale != nil {
			all = append(all, *stale)
			live = slices.DeleteFunc(live, func(a Alert) bool { return a.Code == stale.Code })
		}
		all = append(all, live...)
	}
	return all
}

// staleHistory returns an alert if a model's table lacks rows or labels for its history features.
func (n *Node) staleHistory(model string, schema *schemas.Schema) (stale *Alert) {
	table, err := n.tables.For(schema)
	if err != nil || !schemas.HasHistoryColumns(schema) {
		return nil
	}
	log, now := table.ImportLog(), n.deps.Now()
	// As for overdue imports, a table is assumed to be complete once it is 30 days late.
	interval := log.TypicalGap()
	if now.Sub(log.Arrived.Time()) >= interval+30*24*time.Hour {
		interval = 0
	}
	if interval == 0 && n.server == nil {
		return nil
	}
	l := n.trainer.Examples.Histories.Lookup(table, schema)
	if text, fix := l.Stale(now, interval); text != "" {
		stale = &Alert{Code: overview.History, Table: table.Schema().Name, Model: model,
			Text: "the history of " + model + " is stale: " + text, Fix: fix}
	}
	return stale
}

// alertCollector exports the number of alerts of each code. Finding the alerts may read a changed
// table, so a slow result is reused for up to five minutes.
type alertCollector struct {
	*prometheus.GaugeVec
	list func() []Alert

	mu      sync.Mutex // guards the gauges and expires
	expires time.Time
}

func newAlertCollector(list func() []Alert) *alertCollector {
	return &alertCollector{list: list, GaugeVec: prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "choir_node_open_alerts", Help: "Alerts that choir node status shows, by code.",
	}, []string{"code"})}
}

func (c *alertCollector) Collect(out chan<- prometheus.Metric) {
	const fast, maxAge = 50 * time.Millisecond, 5 * time.Minute
	c.mu.Lock()
	defer c.mu.Unlock()
	if start := time.Now(); !start.Before(c.expires) {
		counts := map[string]float64{}
		for _, a := range c.list() {
			counts[a.Code]++
		}
		for _, code := range alerts.NodeCodes() {
			c.WithLabelValues(code).Set(counts[code])
		}
		c.expires = start.Add(min(acceptance.RestFactor*(time.Since(start)-fast), maxAge))
	}
	c.GaugeVec.Collect(out)
}
