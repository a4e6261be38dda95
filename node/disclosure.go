package node

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// disclosures lists for the owner all that a poll tells about the node's condition, a line for each
// part. sent are the updates that have left the node.
func (n *Node) disclosures(sent []Sent) (lines []string) {
	c := n.condition()
	switch {
	case c == nil:
		return nil
	case c.Withheld != "":
		return []string{
			"no live quality, drift, import times or canary counts, because " + n.explainWithheld(c),
			"whether its disk is nearly full, and when its hours begin", roundDisclosure(sent)}
	}
	lines = append(lines, fmt.Sprintf("that about %d %% of its disk is free", c.DiskFreePercent))
	if c.RestsUntilMs > 0 {
		lines = append(lines, "when its hours begin")
	}
	for _, t := range c.Tables {
		lines = append(lines, tableDisclosure(t))
	}
	for _, m := range c.Models {
		lines = append(lines, modelDisclosures(m)...)
	}
	return lines
}

// explainWithheld returns the reason for a withheld condition. The reason that coordinators get
// would suggest to the owner that all updates are protected, too.
func (n *Node) explainWithheld(c *choirv1.Condition) string {
	switch rules := n.trainer.Policy; {
	case rules.Protects() || rules.Masks().On:
		return "it is a protected node: its policy requires masks or differential privacy"
	case n.trainer.ProtectsRows():
		return "it is a protected node: it has taken part in a masked or private job"
	}
	return c.Withheld
}

// roundDisclosure says that updates still leave, and names the jobs whose latest update had neither
// masks nor noise.
func roundDisclosure(sent []Sent) string {
	latest := map[string]Sent{}
	for _, s := range sent {
		if s.Question == "" { // a node that withholds metrics answers no more queries
			latest[s.Job] = s
		}
	}
	var plain []string
	for _, job := range slices.Sorted(maps.Keys(latest)) {
		if s := latest[job]; s.Policy == mechanism.Plain && s.Mechanism == "none" {
			plain = append(plain, fmt.Sprintf("%s (last on %s)", job, s.Time.UTC().Format(time.DateOnly)))
		}
	}
	const line = "in rounds, updates and evaluations that are computed from its rows"
	if len(plain) == 0 {
		return line
	}
	return line + "; sent without masks or noise for " + strings.Join(plain, ", ")
}

func tableDisclosure(t *choirv1.TableCondition) string {
	hour := func(ms int64) string {
		if ms == 0 {
			return "never"
		}
		return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04 MST")
	}
	line := fmt.Sprintf("table %s: last import %s, last rows %s", t.Table, hour(t.ImportedMs),
		hour(t.ArrivedMs))
	if t.UsualGapHours > 0 {
		line += fmt.Sprintf(", usually within %d hours", t.UsualGapHours)
	}
	if t.RefusedMs > 0 {
		line += fmt.Sprintf("; last refusal %s (%s)", hour(t.RefusedMs), t.Refusal)
	}
	return line
}

func modelDisclosures(m *choirv1.ModelCondition) (lines []string) {
	date := func(day uint32) string {
		return time.Unix(int64(day)*24*60*60, 0).UTC().Format(time.DateOnly)
	}
	var metricTexts []string
	for i := len(m.Days) - 1; i >= 0; i-- {
		rows := format.Count(m.Rows[i], "row")
		if m.Metric == "auc" {
			rows += fmt.Sprintf(" (%d pairs of yes and no per row)", m.Weights[i])
		}
		metricTexts = append(metricTexts, fmt.Sprintf("%s on %s up to %s",
			format.Metric(float64(m.Values[i])), rows, date(m.Days[i])))
	}
	if len(metricTexts) > 0 {
		lines = append(lines, fmt.Sprintf("model %s, shared %s: %s", m.Model, m.Metric,
			strings.Join(metricTexts, "; ")))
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
