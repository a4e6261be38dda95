package web

import (
	"fmt"
	"html/template"
	"strings"

	"choir.example/coordinator/state"
	"choir.example/internal/leaf/plot"
	"choir.example/model/task"
)

// figure is how good a model is in one respect.
type figure struct {
	Title string // such as AUC
	Value string // four digits; empty if it is not known
}

// figures returns the figures of an evaluation, which may be empty.
func figures(judge task.Task, e state.Evaluation) (all []figure) {
	values := e.Figures(judge)
	for i, f := range judge.Figures() {
		row := figure{Title: strings.ToUpper(f.Title[:1]) + f.Title[1:]}
		if values != nil && values[i] != task.Unknown {
			row.Value = fmt.Sprintf("%.4f", float64(values[i])/1e6)
		}
		all = append(all, row)
	}
	return all
}

// curves draws two figures of the model from round to round: the first one that is known, and the
// last one.
func curves(judge task.Task, rounds []*state.Round) (charts []template.HTML) {
	all := judge.Figures()
	lines := make([]plot.Line, len(all))
	for _, r := range rounds {
		e, ok := measured(r)
		if !ok {
			continue
		}
		for i, value := range e.Figures(judge) {
			if l := &lines[i]; value != task.Unknown {
				l.X, l.Y = append(l.X, float64(r.Number)), append(l.Y, float64(value)/1e6)
			}
		}
	}
	titles, last := figures(judge, state.Evaluation{}), len(all)-1
	for i := range lines {
		if len(lines[i].X) > 0 && (len(charts) == 0 || i == last) {
			c := plot.Chart{Title: titles[i].Title + " on the nodes' validation parts", XLabel: "round",
				Lines: lines[i : i+1]}
			charts = append(charts, template.HTML(c.SVG())) // our own markup, with its texts escaped
		}
	}
	return charts
}
