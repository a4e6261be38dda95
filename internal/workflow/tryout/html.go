package tryout

import (
	"cmp"
	_ "embed"
	"fmt"
	"io"
	"math"
	"slices"

	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/present/plot"
	"choir.example/simulate"
)

//go:embed page.html
var pageText string

var page = plot.MustPage(pageText)

// WriteHTML writes the result as one HTML file that loads nothing.
func (r *Result) WriteHTML(w io.Writer) error {
	var charts []plot.Chart
	for _, m := range r.Models {
		if len(m.federatedCurve) == 0 {
			continue // it has one round
		}
		c := plot.Chart{Title: m.Name + ": " + r.metricTitle() + " on the validation rows",
			XLabel: "round", Marks: []plot.Mark{{X: float64(m.ReleasedRound), Text: "released"}},
			Lines: []plot.Line{curve("federated", m.federatedCurve),
				curve("all rows pooled", m.pooledCurve)}}
		charts = append(charts, c)
	}
	return page.Write(w, map[string]any{"R": r, "Best": r.BestModel, "Charts": charts,
		"Gains": r.gainsChart(), "Columns": r.columnsChart()})
}

// gainsChart draws the gain of all nodes together, and then of each, the largest first. Those
// without an interval come last.
func (r *Result) gainsChart() plot.Intervals {
	c := plot.Intervals{Title: "gain in " + r.metricTitle() + " over the best alone"}
	add := func(name string, g *Gain) {
		row := plot.Interval{Name: names.Display(name), Value: g.Value,
			Low: math.NaN(), High: math.NaN(),
			Text: g.String()}
		if g.Low != nil {
			row.Low, row.High, row.Text = *g.Low, *g.High, fmt.Sprintf("%v (%s)", g, g.Interval())
		}
		c.Rows = append(c.Rows, row)
	}
	nodes := slices.DeleteFunc(slices.Clone(r.BestModel.Nodes),
		func(n Node) bool { return n.Gain == nil })
	slices.SortStableFunc(nodes, func(a, b Node) int {
		return cmp.Compare(b.Gain.Value, a.Gain.Value)
	})
	if r.Gain != nil {
		add("all nodes", r.Gain)
		c.Rows[0].Strong = true
	}
	for _, measured := range []bool{true, false} {
		for _, n := range nodes {
			if (n.Gain.Low != nil) == measured {
				add(n.Name, n.Gain)
			}
		}
	}
	return c
}

// columnsChart draws the columns that matter most.
func (r *Result) columnsChart() plot.Intervals {
	const maxShown = 10
	c := plot.Intervals{Title: "harm to " + r.metricTitle() + " if it is shuffled", Bars: true}
	for _, column := range r.Importance[:min(len(r.Importance), maxShown)] {
		if column.Loss < r.Importance[0].Loss/100 { // its bar would not show
			break
		}
		c.Rows = append(c.Rows, plot.Interval{Name: column.Column, Value: column.Loss,
			Text: format.Metric(column.Loss)})
	}
	return c
}

func curve(name string, rounds []simulate.Validation) plot.Line {
	l := plot.Line{Name: name}
	for _, v := range rounds {
		if v.Value != nil {
			l.X, l.Y = append(l.X, float64(v.Round)), append(l.Y, *v.Value)
		}
	}
	return l
}
