package consolepages

import (
	"context"
	"html/template"
	"net/http"
	"slices"
	"time"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/plot"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// conditionSource is an optional interface that a Source implements to provide details for a node's
// page. Its Condition method has three results: the node's last status report (nil if there is
// none), the alerts about the node, and the overview of the whole federation.
type conditionSource interface {
	Condition(ctx context.Context, s *state.State, node string) (
		*choirv1.Condition, []overview.Alert, *choirv1.Overview)
}

// nodeBody is the data for a node's page.
type nodeBody struct {
	*choirv1.NodeStatus
	Reserved  uint32
	NowMs     int64
	Condition *choirv1.Condition // the node's last status report; nil if there is none
	Alerts    []overview.Alert
	Models    []nodeModel
	Tables    []tableRow
	Note      string
	Successor string // empty unless the node has moved
}

// nodeModel describes a model's live metrics on one node.
type nodeModel struct {
	*choirv1.ModelCondition
	Newest *latestMetric // nil if there are no live metrics
	Chart  template.HTML
}

type latestMetric struct {
	Title, Value string
	Day, Rows    uint32
}

type tableRow struct {
	*choirv1.TableCondition
	Overdue bool
}

func (c *console) node(r *http.Request, s *state.State) (view, error) {
	ctx, name := r.Context(), names.Resolve(r.PathValue("node"))
	member, ok := s.Nodes[name]
	if !ok {
		return view{}, errNotFound
	}
	all := c.statuses(ctx, s)
	i := slices.IndexFunc(all, func(n *choirv1.NodeStatus) bool { return n.Name == name })
	if i < 0 {
		return view{}, errNotFound
	}
	b := nodeBody{NodeStatus: all[i], Reserved: member.Reserved, Note: verifiedNote(all[i : i+1]),
		Successor: successors(s)[name]}
	var whole *choirv1.Overview
	if source, ok := c.source.(conditionSource); ok && !member.Revoked {
		b.Condition, b.Alerts, whole = source.Condition(ctx, s, name)
	}
	now := c.now(s)
	b.NowMs = now.UnixMilli()
	for _, t := range b.Condition.GetTables() {
		// Check whether a data import was overdue when the node was last in contact, rather than
		// now. An offline node may have imported data since then without being able to report it.
		b.Tables = append(b.Tables, tableRow{t,
			livequality.IsOverdue(t, time.UnixMilli(b.LastContactMs))})
	}
	b.Models = nodeModels(b.Condition.GetModels(), whole, now)
	return view{"node", "nodes", "Node " + name, b}, nil
}

// nodeModels builds one row for each model that a node reports on. The row's chart compares the
// node's live metric with that of the whole federation, which is taken from o. o may be nil.
func nodeModels(
	reported []*choirv1.ModelCondition, o *choirv1.Overview, now time.Time,
) (rows []nodeModel) {
	models := map[string]*choirv1.ModelOverview{}
	for _, m := range o.GetModels() {
		models[m.Model] = m
	}
	for _, own := range reported {
		all, title := models[own.Model], own.Metric
		if metric := metricOf(all); metric.GetKey() == own.Metric {
			title = metric.GetTitle()
		} else {
			// The node reports a different metric from the rest of the federation, for example
			// because it serves an older release. The metrics are not comparable, so leave the "all
			// nodes" line out of the chart.
			all = nil
		}
		row, line := nodeModel{ModelCondition: own}, nodeLine(own, now.UnixMilli())
		if last := len(line.X) - 1; last >= 0 {
			row.Newest = &latestMetric{capitalize(title), format.Metric(line.Y[last]), own.Days[last],
				own.Rows[last]}
			row.Chart = liveChart(title, line, all, now.UnixMilli(), fleetLine("all nodes", all))
		}
		rows = append(rows, row)
	}
	return rows
}

// nodeLine returns a chart line of a model's live metric on one node. It omits future days, which a
// node reports if its clock is ahead.
func nodeLine(m *choirv1.ModelCondition, nowMS int64) plot.Line {
	l := plot.Line{Name: "this node"}
	for i, day := range m.Days {
		if int64(day) <= nowMS/dayMS+1 {
			l.X, l.Y = append(l.X, float64(day)), append(l.Y, float64(m.Values[i]))
		}
	}
	return l
}
