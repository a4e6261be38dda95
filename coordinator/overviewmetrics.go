package coordinator

import (
	"choir.example/coordinator/internal/monitor"
	"choir.example/internal/present/overview"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/prometheus/client_golang/prometheus"
)

// setOverview exports the alerts and model metrics that choir status shows, without node names.
func (g *gauges) setOverview(o *choirv1.Overview) {
	for _, kind := range overview.Kinds() {
		counts := map[string]float64{"critical": 0, "warning": 0}
		for _, c := range o.Concerns {
			counts[overview.Severity(c)] += boolToFloat(c.Kind == kind)
		}
		for severity, n := range counts {
			g.set("choir_coordinator_concerns", "Number of alerts by kind and severity; choir status "+
				"lists them.", n,
				prometheus.Labels{"kind": kind, "severity": severity})
		}
	}
	for _, m := range o.Models[:min(len(o.Models), maxModelSeries)] {
		g.setQuality(m)
	}
}

// setQuality exports a model's metrics. It omits unknown metrics, because 0 would be mistaken for a
// real value.
func (g *gauges) setQuality(m *choirv1.ModelOverview) {
	setMetric := func(name, help string, f *choirv1.Figure) {
		if f != nil {
			g.set(name, help, float64(f.Millionths)/1e6,
				prometheus.Labels{"model": m.Model, "metric": f.Key})
		}
	}
	setMetric("choir_coordinator_model_promised", "Primary metric of the newest release, on pooled "+
		"validation rows.", m.Promised)
	setMetric("choir_coordinator_model_live", "Latest primary metric: on the nodes' newest rows, or "+
		"on the validation rows of a masked job's last run.", m.Live)
	model := prometheus.Labels{"model": m.Model}
	g.set("choir_coordinator_model_live_rows", "Number of outcomes behind the latest metric.",
		float64(m.LiveRows), model)
	g.set("choir_coordinator_model_live_nodes", "Number of nodes behind the latest metric.",
		float64(m.LiveNodes), model)
}

// nodeStates returns a predicate for each value of the "state" label. Every node matches exactly
// one of the values "present", "resting" and "away", and may also match any of the other values.
func nodeStates() map[string]func(monitor.Node) bool {
	return map[string]func(monitor.Node) bool{
		"present": func(n monitor.Node) bool { return n.Present },
		"resting": func(n monitor.Node) bool { return n.Resting },
		"away":    func(n monitor.Node) bool { return !n.Present && !n.Resting },
		"damaged": func(n monitor.Node) bool { return n.Report.GetDamage() != "" },
		"saw_fork": func(n monitor.Node) bool {
			return reasonpb.Trouble(n.Report).Is(reasons.SawFork)
		},
		"disk_low": func(n monitor.Node) bool { return n.Condition.GetDiskLow() },
		"blind": func(n monitor.Node) bool {
			return n.Condition == nil || n.Condition.Withheld != ""
		},
		"not_ready": func(n monitor.Node) bool {
			return (n.Present || n.Resting) && n.Report.GetTrouble() != ""
		},
	}
}

func (g *gauges) setStates(nodes []monitor.Node) {
	for name, holds := range nodeStates() {
		count := 0.0
		for _, n := range nodes {
			count += boolToFloat(holds(n))
		}
		g.set("choir_coordinator_nodes_by_state",
			"Number of nodes by state: present, resting (not accepting tasks) or away, and separately "+
				"by kind of problem.",
			count, prometheus.Labels{"state": name})
	}
}
