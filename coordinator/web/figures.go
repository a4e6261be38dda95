package web

import (
	"fmt"
	"html/template"
	"slices"
	"strings"

	"choir.example/coordinator/state"
	"choir.example/internal/eval"
	"choir.example/internal/present/plot"
	"choir.example/model/task"
)

// figure is how good a model is in one respect.
type figure struct {
	Title string // such as AUC
	Value string // four digits; empty if it is not known
}

// figures returns the figures of an evaluation, which may be empty.
func figures(judge task.Task, e state.Evaluation) (all []figure) {
	values := shownValues(judge, e)
	for i, f := range judge.Figures() {
		row := figure{Title: strings.ToUpper(f.Title[:1]) + f.Title[1:]}
		if values != nil && values[i] != task.Unknown {
			row.Value = fmt.Sprintf("%.4f", float64(values[i])/1e6)
		}
		all = append(all, row)
	}
	if onlyLoss(judge, e) {
		all[len(all)-1].Title = "Loss" // of the trainer's choice
	}
	return all
}

// meanRatio returns the calibration of a private model.
func meanRatio(e state.Evaluation) figure {
	f := figure{Title: strings.ToUpper(eval.MeanRatioTitle[:1]) + eval.MeanRatioTitle[1:]}
	if e.MeanRatio > 0 {
		f.Value = fmt.Sprintf("%.4f", float64(e.MeanRatio)/1e6)
	}
	return f
}

// onlyLoss reports whether an evaluation has just an accuracy and a loss, and no correct answers.
// That is what a trainer with its own data gives if it counts none.
func onlyLoss(judge task.Task, e state.Evaluation) bool {
	var known []string
	for i, value := range e.Figures(judge) {
		if value != task.Unknown {
			known = append(known, judge.Figures()[i].Key)
		}
	}
	return e.Correct == 0 && len(known) == 2 && known[0] == "accuracy"
}

// shownValues returns an evaluation's figures without an accuracy that nobody has counted.
func shownValues(judge task.Task, e state.Evaluation) []int64 {
	values := e.Figures(judge)
	if onlyLoss(judge, e) {
		return append(slices.Repeat([]int64{task.Unknown}, len(values)-1), values[len(values)-1])
	}
	return values
}

// headline returns the figure that stands for an evaluation.
func headline(judge task.Task, e state.Evaluation) figure {
	all := figures(judge, e)
	if onlyLoss(judge, e) {
		return all[len(all)-1]
	}
	return all[0]
}

// latest returns the newest evaluation of some rounds. It is empty if there is none.
func latest(rounds []*state.Round) state.Evaluation {
	for _, r := range slices.Backward(rounds) {
		if e, ok := measured(r); ok {
			return e
		}
	}
	return state.Evaluation{}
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
		for i, value := range shownValues(judge, e) {
			l := &lines[i]
			if value != task.Unknown {
				l.X, l.Y = append(l.X, float64(r.Number)), append(l.Y, float64(value)/1e6)
			}
		}
	}
	titles, last := figures(judge, latest(rounds)), len(all)-1
	for i := range lines {
		if len(lines[i].X) > 0 && (len(charts) == 0 || i == last) {
			c := plot.Chart{Title: titles[i].Title + " on the nodes' validation parts", XLabel: "round",
				Lines: lines[i : i+1]}
			charts = append(charts, template.HTML(c.SVG())) // our own markup, with its texts escaped
		}
	}
	return charts
}
