package tryout

import (
	"cmp"
	_ "embed"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/present/plot"
	"choir.example/model/task"
	"choir.example/simulate"
)

//go:embed page.html
var pageText string

var page = plot.MustPage(pageText)

// WriteHTML writes the result as a self-contained HTML page.
func (r *Result) WriteHTML(w io.Writer) error {
	var charts []plot.Chart
	metric := task.ByKind(r.BestModel.data.LabelKind()).Figures()[0].Title // the job's primary metric
	for _, m := range r.Models {
		if len(m.federatedCurve) == 0 {
			continue // A model that trains in a single round has no learning curve to plot.
		}
		c := plot.Chart{Title: m.Name + ": " + metric + " on the validation rows",
			XLabel: "round", Marks: []plot.Mark{{X: float64(m.ReleasedRound), Text: "released"}},
			Lines: []plot.Line{curve("federated", m.federatedCurve)}}
		if m.pooledCurve != nil {
			c.Lines = append(c.Lines, curve("pooled", m.pooledCurve))
		}
		if r.OneShop {
			c.Lines = []plot.Line{curve(m.Name, m.federatedCurve)}
		}
		charts = append(charts, c)
	}
	return page.Write(w, map[string]any{"R": r, "Charts": charts, "Largest": r.largestSeries,
		"Gains": r.gainsChart(), "Columns": r.columnsChart(), "Slices": r.slicesChart()})
}

// ShortenedNames returns a sentence for each node whose name is too short to tell its file.
func (r *Result) ShortenedNames() (notes []string) {
	for _, f := range r.files {
		file := filepath.Base(f.Path)
		stem, _, _ := strings.Cut(file, ".")
		if r.nodePerFile && f.Node == names.ID(stem) && !names.Fits(stem) {
			notes = append(notes, fmt.Sprintf("Node %s has the file %s.", names.Display(f.Node), file))
		}
	}
	return notes
}

// gainsChart plots the overall gain, followed by each node's gain in descending order. Nodes
// without a confidence interval come last.
func (r *Result) gainsChart() plot.Intervals {
	c := plot.Intervals{Title: "gain in " + r.metricTitle() + " over the best local model"}
	add := func(name string, g *Gain) { c.Rows = append(c.Rows, chartRow(g, names.Display(name))) }
	if r.Release != nil {
		c.Title = "gain in " + r.metricTitle()
		if r.Gain != nil && r.Slices == nil {
			add("over local", r.Gain)
			add("over baseline", r.GainOverBaseline)
		}
		return c
	}
	if r.OneShop {
		return c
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

func chartRow(g *Gain, name string) plot.Interval {
	row := plot.Interval{Name: name, Value: g.Value, Low: math.NaN(), High: math.NaN(),
		Text: g.String()}
	if g.Low != nil {
		row.Low, row.High, row.Text = *g.Low, *g.High, fmt.Sprintf("%v (%s)", g, g.Interval())
	}
	return row
}

// slicesChart plots the gain on each slice.
func (r *Result) slicesChart() plot.Intervals {
	c := plot.Intervals{Title: "gain in " + r.metricTitle() + " over local models and baselines"}
	for _, s := range r.Slices {
		if s.Gain != nil && !r.OneShop {
			c.Rows = append(c.Rows, chartRow(s.Gain, strings.ReplaceAll(s.Name, "_", " ")))
		}
	}
	return c
}

// columnsChart plots the permutation importance of the most important columns.
func (r *Result) columnsChart() plot.Intervals {
	const maxShown = 10
	c := plot.Intervals{Title: "degradation in " + r.metricTitle() + " when shuffled", Bars: true}
	for _, column := range r.mostImportant(maxShown, minShownImportance) {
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
