package node

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// disclosures returns lines that tell the node owner what the node sends to the coordinators in
// each poll. Each line describes one status item or metric. `sent` lists the updates that the node
// has sent in rounds.
func (n *Node) disclosures(sent []Sent) (lines []string) {
	c := n.condition()
	switch {
	case n.cfg.Device:
		return []string{"no metrics, drift or new values, because it is a device", roundDisclosure(sent)}
	case c == nil && n.withheldReason() == "":
		return n.codeDisclosures(nil)
	case c == nil || c.Withheld != "":
		return slices.Concat(
			[]string{"no live metrics, drift, import times or canary counts, because " +
				n.explainWithheld(c)},
			n.codeDisclosures(c),
			[]string{"whether its disk is nearly full, and when its training hours start",
				roundDisclosure(sent)})
	}
	if len(c.MaskedTables) > 0 {
		lines = append(lines, "no live metrics, drift, import times or canary counts of the "+
			"masked tables: "+strings.Join(c.MaskedTables, ", "), "whether its disk is nearly full")
	} else {
		lines = append(lines, fmt.Sprintf("its free disk space: about %d %%", c.DiskFreePercent))
	}
	lines = append(lines, n.codeDisclosures(c)...)
	if c.RestsUntilMs > 0 {
		lines = append(lines, "when its training hours start")
	}
	for _, t := range c.Tables {
		lines = append(lines, tableDisclosure(t))
	}
	for _, m := range c.Models {
		lines = append(lines, modelDisclosures(m, n.servesTotals(m.Model))...)
	}
	return append(lines, n.trainer.Columns.DescribeProposals()...)
}

// explainWithheld explains to the node owner why the node sends no metrics to the coordinators. If
// the node has protected rows, the text says why they are protected.
//
// The coordinators are told only "its rows are protected". The owner gets a different text, because
// that phrase could suggest that all of the node's updates use secure aggregation or noise.
func (n *Node) explainWithheld(c *choirv1.Condition) string {
	switch rules := n.trainer.Policy; {
	case rules.Protects() || rules.Masks().On:
		return "it is a protected node: its policy requires secure aggregation or differential privacy"
	case n.trainer.ProtectsAllRows(), n.silencesAllTables():
		return "it is a protected node: it has participated in a masked or private job"
	}
	return cmp.Or(c.GetWithheld(), n.withheldReason())
}

// roundDisclosure returns a status line for a node that sends no metrics. The line reminds the node
// owner that the node still sends updates in rounds. It also names each job whose latest update was
// sent without secure aggregation or noise.
func roundDisclosure(sent []Sent) string {
	latest := map[string]Sent{}
	for _, s := range sent {
		// Consider only updates, not responses to queries. The result of this function is shown
		// only if the node sends no metrics, and such a node declines all queries.
		if s.Question == "" {
			latest[s.Job] = s
		}
	}
	var plain []string
	for _, job := range slices.Sorted(maps.Keys(latest)) {
		if s := latest[job]; s.Policy == mechanism.Plain && s.Mechanism == "none" {
			plain = append(plain, fmt.Sprintf("%s (last on %s)", job, s.Time.UTC().Format(time.DateOnly)))
		}
	}
	const line = "updates and evaluations computed from its rows, during rounds " +
		"(even summed evaluations show how much nodes differ)"
	if len(plain) == 0 {
		return line
	}
	return line + "; sent without secure aggregation or noise for " + strings.Join(plain, ", ")
}

func tableDisclosure(t *choirv1.TableCondition) string {
	hour := func(ms int64) string {
		if ms == 0 {
			return "never"
		}
		return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04 MST")
	}
	line := fmt.Sprintf("table %s: last import %s, last new rows %s", t.Table, hour(t.ImportedMs),
		hour(t.ArrivedMs))
	if t.UsualGapHours > 0 {
		line += fmt.Sprintf(", usually at most %d hours apart", t.UsualGapHours)
	}
	if t.RefusedMs > 0 {
		line += fmt.Sprintf("; last rejected import %s (%s)", hour(t.RefusedMs), t.Refusal)
	}
	return line
}

func (n *Node) servesTotals(name string) bool {
	if n.server == nil {
		return false
	}
	m, _ := n.server.Model(name)
	return m != nil && m.Schema.Problem() == schemas.Totals
}

// modelDisclosures describes a model's condition. For totals, see scorecard.FixedMix.
func modelDisclosures(m *choirv1.ModelCondition, hasTotals bool) (lines []string) {
	date := func(day uint32) string {
		return time.Unix(int64(day)*24*60*60, 0).UTC().Format(time.DateOnly)
	}
	var metricTexts []string
	of := "the federated model"
	if hasTotals {
		of = "the fixed-weight mix"
	}
	if m.Logged {
		of += "'s logged predictions"
	}
	for i := len(m.Days) - 1; i >= 0; i-- {
		rows := format.Count(m.Rows[i], "row")
		if m.Metric == "auc" {
			rows += fmt.Sprintf(" (%d positive-negative pairs per row)", m.Weights[i])
		} else if m.Weights[i] < m.Rows[i] {
			rows += " in " + format.Count(m.Weights[i], "group")
		}
		if log := livequality.LogOf(m); log != nil {
			of = "the served recommendations"
			rows = format.Count(m.Rows[i], log.Unit)
			if m.Events {
				rows += " of " + format.Count(m.Weights[i], log.Person)
			}
			rows = fmt.Sprintf("%s (popularity %s, %s %s)", rows,
				format.Metric(float64(m.Popularity[i])), log.Own.Name,
				format.Metric(float64(m.BuyAgain[i])))
		}
		metricTexts = append(metricTexts, fmt.Sprintf("%s on %s up to %s",
			format.Metric(float64(m.Values[i])), rows, date(m.Days[i])))
	}
	if len(metricTexts) > 0 {
		lines = append(lines, fmt.Sprintf("model %s, live %s of %s: %s", m.Model, m.Metric, of,
			strings.Join(metricTexts, "; ")))
	}
	for _, c := range m.Cards {
		of := of
		if c.OffsetRemoved {
			of += " without this node's mean error"
		}
		second := scorecard.CardFigures(livequality.KindOf(m.Metric))[1].Key
		lines = append(lines,
			fmt.Sprintf("model %s, %s of %s up to %s: %s", m.Model, m.Metric, of, date(c.Day),
				describeCard(c.First, m.Metric)),
			fmt.Sprintf("model %s, %s of %s up to %s: %s", m.Model, second, of, date(c.Day),
				describeCard(c.Second, m.Metric)))
	}
	if len(m.LateInputs) > 0 {
		lines = append(lines, fmt.Sprintf("model %s: these inputs change after the prediction: %s",
			m.Model, strings.Join(m.LateInputs, ", ")))
	}
	if m.StaleHistory {
		lines = append(lines, fmt.Sprintf("model %s: its predictions had stale history", m.Model))
	}
	for _, d := range m.Drifted {
		source := "new rows"
		if d.Requests {
			source = "requests"
		}
		lines = append(lines, fmt.Sprintf("model %s: column %s of %s has drifted by %d %% (%s) on %s",
			m.Model, d.Column, source, d.Percent, d.How, date(d.Day)))
	}
	return lines
}

// describeCard formats one list of a LiveCard: the model's value, and then each baseline's. The
// model's primary metric determines the baselines' names.
func describeCard(values []float32, metric string) string {
	var parts []string
	for i, v := range values {
		part := format.Metric(float64(v))
		if i > 0 {
			part = baselineName(scorecard.Baseline(i-1), metric) + " " + part
		}
		parts = append(parts, part)
	}
	return strings.Replace(strings.Join(parts, ", "), ", ", "; baselines: ", 1)
}

// baselineName also tells the moving averages apart.
func baselineName(b scorecard.Baseline, metric string) string {
	name := b.NameOnNode(metric)
	if b >= scorecard.MovingAverage && b < scorecard.Smoothing {
		name += " of " + format.Count(history.AverageWindows[b-scorecard.MovingAverage], "step")
	}
	return name
}
