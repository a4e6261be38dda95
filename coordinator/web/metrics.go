package web

import (
	"html/template"
	"slices"
	"strings"

	"choir.example/coordinator/state"
	"choir.example/internal/eval"
	"choir.example/internal/present/format"
	"choir.example/internal/present/plot"
	"choir.example/model/task"
)

// metricValue is how good a model is in one respect.
type metricValue struct {
	Title string // such as AUC
	Value string // empty if it is not known
}

// metricValues returns the figures of an evaluation, which may be empty.
func metricValues(labelTask task.Task, e state.Evaluation) (all []metricValue) {
	values := shownValues(labelTask, e)
	for i, f := range labelTask.Figures() {
		row := metricValue{Title: strings.ToUpper(f.Title[:1]) + f.Title[1:]}
		if values != nil && values[i] != task.Unknown {
			row.Value = format.Metric(float64(values[i]) / 1e6)
		}
		all = append(all, row)
	}
	if onlyLoss(labelTask, e) {
		all[len(all)-1].Title = "Loss" // of the trainer's choice
	}
	return all
}

// meanRatio returns the calibration of a private model.
func meanRatio(e state.Evaluation) metricValue {
	f := metricValue{Title: strings.ToUpper(eval.MeanRatioTitle[:1]) + eval.MeanRatioTitle[1:]}
	if e.MeanRatio > 0 {
		f.Value = format.Metric(float64(e.MeanRatio) / 1e6)
	}
	return f
}

// onlyLoss reports whether an evaluation has just an accuracy and a loss, and no correct answers.
// That is what a trainer with its own data gives if it counts none.
func onlyLoss(labelTask task.Task, e state.Evaluation) bool {
	var known []string
	for i, value := range e.Figures(labelTask) {
		if value != task.Unknown {
			known = append(known, labelTask.Figures()[i].Key)
		}
	}
	return e.Correct == 0 && len(known) == 2 && known[0] == "accuracy"
}

// shownValues returns an evaluation's figures without an accuracy that nobody has counted.
func shownValues(labelTask task.Task, e state.Evaluation) []int64 {
	values := e.Figures(labelTask)
	if onlyLoss(labelTask, e) {
		return append(slices.Repeat([]int64{task.Unknown}, len(values)-1), values[len(values)-1])
	}
	return values
}

// primaryMetric returns the figure that stands for an evaluation.
func primaryMetric(labelTask task.Task, e state.Evaluation) metricValue {
	all := metricValues(labelTask, e)
	if onlyLoss(labelTask, e) {
		return all[len(all)-1]
	}
	return all[0]
}

// latestEvaluation returns the newest evaluation of some rounds. It is empty if there is none.
func latestEvaluation(rounds []*state.Round) state.Evaluation {
	for _, r := range slices.Backward(rounds) {
		if e, ok := startEvaluation(r); ok {
			return e
		}
	}
	return state.Evaluation{}
}

// learningCurves draws two figures of the model from round to round: the first one that is known,
// and the last one.
func learningCurves(labelTask task.Task, rounds []*state.Round) (charts []template.HTML) {
	all := labelTask.Figures()
	lines := make([]plot.Line, len(all))
	for _, r := range rounds {
		e, ok := startEvaluation(r)
		if !ok {
			continue
		}
		for i, value := range shownValues(labelTask, e) {
			l := &lines[i]
			if value != task.Unknown {
				l.X, l.Y = append(l.X, float64(r.Number)), append(l.Y, float64(value)/1e6)
			}
		}
	}
	titles, last := metricValues(labelTask, latestEvaluation(rounds)), len(all)-1
	for i := range lines {
		if len(lines[i].X) > 0 && (len(charts) == 0 || i == last) {
			c := plot.Chart{Title: titles[i].Title + " on the nodes' validation parts", XLabel: "round",
				Lines: lines[i : i+1]}
			charts = append(charts, template.HTML(c.SVG())) // our own markup, with its texts escaped
		}
	}
	return charts
}
