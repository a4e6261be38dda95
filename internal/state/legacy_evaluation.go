package state

import (
	"fmt"
	"slices"

	"choir.example/internal/eval"
	"choir.example/internal/protocol"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Before protocol 8, Apply computes the metrics of each evaluation, and its rules read estimates as
// evaluations. This must never change; see package legacyrules.

// legacyMetrics computes an evaluation's metrics from its sums. Under protocol version 1, the only
// metric is the AUC, which is set to 0.5 if all examples were of the same class.
func (t *transition) legacyMetrics(
	labelTask task.Task, e *Evaluation, s *choirv1.EvaluationSum,
) error {
	if s.AucMillionths != 0 || len(s.Figures) > 0 || len(s.Values) > 0 {
		return fmt.Errorf("%w: an evaluation must not include an AUC or other metrics; they are "+
			"computed from its histograms and sums", ErrFormat)
	}
	counts := e.counts()
	if !protocol.AllLabelKinds.In(t.Speaks()) {
		if labelTask.Figures()[0].Key == "auc" {
			e.AUC = counts.AUCMillionths()
		}
		return nil
	}
	if !isZero(e.Positives) && !isZero(e.Negatives) {
		e.AUC = counts.AUCMillionths()
	}
	e.Values = task.Values(labelTask, &counts)
	return nil
}

func isZero(counts []int64) bool {
	return !slices.ContainsFunc(counts, func(n int64) bool { return n != 0 })
}

// legacyEvaluations returns the results by which the job decides, for each model that a closed round
// has evaluated.
func (j *Job) legacyEvaluations(r *Round) []Evaluation {
	if !j.decidesByEstimates(r) {
		return r.Evaluation
	}
	all := make([]Evaluation, len(r.Evaluation))
	for i, e := range r.Estimates {
		all[i] = e.legacyEvaluation(j.task())
	}
	return all
}

// legacyEvaluation returns an evaluation that has the estimate's primary metric, loss and sample size.
func (e Estimate) legacyEvaluation(labelTask task.Task) Evaluation {
	// With at most this many rows, the total loss fits an int64.
	rows := min(e.Rows, 1<<22)
	out := Evaluation{Nodes: e.Nodes, Examples: rows, Loss: e.Loss * eval.LossUnit / 1e6 * rows,
		Distance: e.Distance, Baseline: e.Baseline, estimate: true}
	if rows == 0 {
		return out
	}
	if e.RareRows > 0 {
		rare := max(e.RareRows*rows/e.Rows, 1)
		out.Positives = []int64{rare}
		out.Negatives = []int64{rows - rare}
	}
	for i, f := range labelTask.Figures() {
		switch {
		case i == 0:
			out.Values = append(out.Values, e.Metric)
		case f.Key == "loss":
			out.Values = append(out.Values, e.Loss)
		default:
			out.Values = append(out.Values, task.Unknown)
		}
	}
	return out
}

// primaryMetric returns the metric that the quality gates check; see task.Primary.
func (e *Evaluation) primaryMetric(labelTask task.Task) int64 {
	if values := e.Figures(labelTask); len(values) > 0 {
		return values[task.Primary(labelTask, values)]
	}
	return task.Unknown
}

// lacksMetrics reports whether trainers evaluated examples, but gave neither an accuracy nor a loss.
func (e *Evaluation) lacksMetrics(labelTask task.Task) bool {
	return task.LacksLoss(labelTask, e.Figures(labelTask)) && e.primaryMetric(labelTask) == task.Unknown
}

// Better reports whether e has better metrics than the other evaluation.
func (e Evaluation) Better(labelTask task.Task, than Evaluation) bool {
	return task.Better(labelTask, e.Figures(labelTask), than.Figures(labelTask))
}
