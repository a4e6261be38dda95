package node

import (
	"fmt"
	"strings"
	"time"

	"choir.example/internal/format"
	"choir.example/internal/quality"
	choirv1 "choir.example/proto/choir/v1"
)

// told lists for the owner all that a poll tells about the node's condition, a line for each part.
func (n *Node) told() (lines []string) {
	c := n.condition()
	switch {
	case c == nil:
		return nil
	case c.Withheld != "":
		return []string{"nothing about its rows, because " + c.Withheld +
			"; only whether its disk is nearly full, and when its hours begin"}
	}
	lines = append(lines, fmt.Sprintf("that about %d %% of its disk is free", c.DiskFreePercent))
	if c.RestsUntilMs > 0 {
		lines = append(lines, "when its hours begin")
	}
	for _, t := range c.Tables {
		lines = append(lines, toldOfTable(t))
	}
	for _, m := range c.Models {
		lines = append(lines, toldOfModel(m)...)
	}
	return lines
}

func toldOfTable(t *choirv1.TableCondition) string {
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

func toldOfModel(m *choirv1.ModelCondition) (lines []string) {
	date := func(day uint32) string {
		return time.Unix(int64(day)*24*60*60, 0).UTC().Format(time.DateOnly)
	}
	var figures []string
	for i := len(m.Days) - 1; i >= 0; i-- {
		rows := format.Count(m.Rows[i], "row")
		if m.Metric == "auc" {
			rows += fmt.Sprintf(" (%d pairs of yes and no per row)", m.Weights[i])
		}
		figures = append(figures, fmt.Sprintf("%s on %s up to %s",
			quality.Format(float64(m.Values[i])), rows, date(m.Days[i])))
	}
	if len(figures) > 0 {
		lines = append(lines, fmt.Sprintf("model %s, shared %s: %s", m.Model, m.Metric,
			strings.Join(figures, "; ")))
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
