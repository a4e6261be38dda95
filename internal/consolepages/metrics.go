package consolepages

import (
	"html/template"
	"slices"
	"strings"

	"choir.example/internal/eval"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/internal/present/plot"
	"choir.example/internal/state"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// metricValue is one formatted model metric.
type metricValue struct {
	Title string // name of the metric, such as "AUC"
	Value string // empty if the value is unknown
}

// metricValues returns the formatted metrics of an evaluation. If e is empty, only the titles are
// set.
func metricValues(labelTask task.Task, e state.Evaluation) (all []metricValue) {
	values := e.Shown(labelTask)
	for i, f := range labelTask.Figures() {
		row := metricValue{Title: strings.ToUpper(f.Title[:1]) + f.Title[1:]}
		if values != nil && values[i] != task.Unknown {
			row.Value = format.Metric(float64(values[i]) / 1e6)
		}
		all = append(all, row)
	}
	if e.IsFromTrainers(labelTask) {
		// An external trainer chooses its own loss function, so use a generic title.
		all[len(all)-1].Title = "Loss"
	}
	return all
}

// metricColumns returns the metrics for a table. For a basket recommender, it keeps only those of
// all baskets or events. The release's standing shows the slices.
func metricColumns(labelTask task.Task, e state.Evaluation) []metricValue {
	all := metricValues(labelTask, e)
	if log := scorecard.LogOfTask(labelTask); log != nil {
		isOwn := func(f task.Figure) bool { return f.Key == log.Own.Key }
		return all[:slices.IndexFunc(labelTask.Figures(), isOwn)+1]
	}
	return all
}

// meanRatio formats the calibration metric that is shown for differentially private models: the
// ratio of the mean prediction to the mean label.
func meanRatio(e state.Evaluation) metricValue {
	f := metricValue{Title: strings.ToUpper(eval.MeanRatioTitle[:1]) + eval.MeanRatioTitle[1:]}
	if e.MeanRatio > 0 {
		f.Value = format.Metric(float64(e.MeanRatio) / 1e6)
	}
	return f
}

// primaryMetric returns the main metric of an evaluation.
func primaryMetric(labelTask task.Task, e state.Evaluation) metricValue {
	return metricValues(labelTask, e)[task.Primary(labelTask, e.Shown(labelTask))]
}

// startEvaluation returns the metrics that nodes measured in a closed training round. They describe
// the model from before that round's training. It returns false if the round has no such metrics.
func startEvaluation(r *state.Round) (state.Evaluation, bool) {
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.Phase != state.PhaseClosed ||
		len(r.Evaluation) == 0 || r.Evaluation[0].Examples == 0 {
		return state.Evaluation{}, false
	}
	return r.Evaluation[0], true
}

// latestEvaluation returns the newest evaluation in rounds, or the zero value if there is none.
func latestEvaluation(rounds []*state.Round) state.Evaluation {
	for _, r := range slices.Backward(rounds) {
		if e, ok := startEvaluation(r); ok {
			return e
		}
	}
	return state.Evaluation{}
}

// learningCurves returns up to two charts, each of which plots one of labelTask's metrics by round.
// One chart shows the first metric in the task's list that has any values. The other shows the last
// metric in that list.
func learningCurves(labelTask task.Task, rounds []*state.Round) (charts []template.HTML) {
	if charts = estimatedCurves(labelTask, rounds); charts != nil {
		return charts
	}
	all := labelTask.Figures()
	lines := make([]plot.Line, len(all))
	for _, r := range rounds {
		e, ok := startEvaluation(r)
		if !ok {
			continue
		}
		for i, value := range e.Shown(labelTask) {
			l := &lines[i]
			if value != task.Unknown {
				l.X, l.Y = append(l.X, float64(r.Number)), append(l.Y, float64(value)/1e6)
			}
		}
	}
	rows := "validation splits"
	if log := scorecard.LogOfTask(labelTask); log != nil {
		rows = log.Newest()
	}
	titles, last := metricValues(labelTask, latestEvaluation(rounds)), len(all)-1
	for i := range lines {
		if len(lines[i].X) > 0 && (len(charts) == 0 || i == last) {
			c := plot.Chart{Title: titles[i].Title + " on the nodes' " + rows, XLabel: "round",
				Lines: lines[i : i+1]}
			// Treating the chart as trusted HTML is safe, because the SVG method escapes all text
			// in it.
			charts = append(charts, template.HTML(c.SVG()))
		}
	}
	return charts
}

// estimatedCurves is learningCurves for a masked network, whose training rounds have only
// differences.
func estimatedCurves(labelTask task.Task, rounds []*state.Round) (charts []template.HTML) {
	var titles []string
	lines := map[string]plot.Line{}
	for _, r := range rounds {
		if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || len(r.Estimates) == 0 {
			continue
		}
		for _, f := range r.TrainingStatus(labelTask).Figures {
			l, known := lines[f.Title]
			if !known {
				titles = append(titles, f.Title)
			}
			l.X = append(l.X, float64(r.Number))
			l.Y = append(l.Y, float64(f.Millionths)/1e6)
			lines[f.Title] = l
		}
	}
	for _, title := range titles {
		c := plot.Chart{Title: strings.ToUpper(title[:1]) + title[1:], XLabel: "round",
			Lines: []plot.Line{lines[title]}}
		charts = append(charts, template.HTML(c.SVG())) // SVG escapes all text
	}
	return charts
}
