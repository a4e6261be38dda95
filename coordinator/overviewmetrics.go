package coordinator

import (
	"choir.example/coordinator/internal/monitor"
	"choir.example/internal/present/overview"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/prometheus/client_golang/prometheus"
)

// setOverview gives what choir status shows, without the names of nodes.
func (g *gauges) setOverview(o *choirv1.Overview) {
	for _, kind := range overview.Kinds() {
		counts := map[string]float64{"critical": 0, "warning": 0}
		for _, c := range o.Concerns {
			counts[overview.Severity(c)] += boolToFloat(c.Kind == kind)
		}
		for severity, n := range counts {
			g.set("choir_coordinator_concerns", "What needs a person; choir status names each.", n,
				prometheus.Labels{"kind": kind, "severity": severity})
		}
	}
	for _, m := range o.Models[:min(len(o.Models), maxModelSeries)] {
		g.setQuality(m)
	}
}

// setQuality leaves out a figure that is unknown, because 0 would look like a good or a bad one.
func (g *gauges) setQuality(m *choirv1.ModelOverview) {
	setMetric := func(name, help string, f *choirv1.Figure) {
		if f != nil {
			g.set(name, help, float64(f.Millionths)/1e6,
				prometheus.Labels{"model": m.Model, "metric": f.Key})
		}
	}
	setMetric("choir_coordinator_model_promised", "The first metric of the newest release.",
		m.Promised)
	setMetric("choir_coordinator_model_live", "The first metric on the nodes' newest rows.", m.Live)
	model := prometheus.Labels{"model": m.Model}
	g.set("choir_coordinator_model_live_rows", "Outcomes behind the live metric.",
		float64(m.LiveRows), model)
	g.set("choir_coordinator_model_live_nodes", "Nodes behind the live metric.",
		float64(m.LiveNodes), model)
}

// nodeStates are the values of the label state. Each node has one of the first three, and any of
// the others.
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
			"Nodes that are present, resting or away, and those of them with each kind of trouble.",
			count, prometheus.Labels{"state": name})
	}
}
