package state

import (
	"fmt"
	"math/big"

	"choir.example/internal/eval/review"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// tracksRunOutcomes reports whether the protocol in force records the Backers of models and the
// outcomes of runs.
func (s *State) tracksRunOutcomes() bool { return protocol.RunOutcomes.In(s.Speaks()) }

// decideRelease decides whether a recurring job's run replaces the served release. It returns the
// run's outcome and, unless that is RunReleased, the reason why the model was not released.
func (t *transition) decideRelease(
	j *Job, spec *choirv1.JobSpec, now int64, served, own Evaluation,
) (outcome string, why *reasons.Reason) {
	if why := t.whySuperseded(j, spec); why != nil {
		return RunOvertaken, why
	}
	if why := t.recordEvaluators(j, spec, now, own.Nodes); why != nil {
		return RunHeld, why
	}
	why = j.whyNotReleased(j.task(), served, own)
	if why == nil && j.Plan.Margin > 0 && !j.Served.IsZero() { // the review below may overrule this
		why = reasons.New(reasons.TooFewReviews)
	}
	m, reviewed := j.WinnerReview(spec)
	if reviewed && m.Nodes > 0 && own.primaryMetric(j.task()) != task.Unknown {
		why = j.whyNotByReview(m, served, own, why)
	}
	if why != nil {
		return RunLost, notReleased(why)
	}
	return RunReleased, nil
}

// notReleased wraps why in the reason for a run that produced no release.
func notReleased(why *reasons.Reason) *reasons.Reason {
	return reasons.New(reasons.NotReleased, why)
}

// compareMetrics returns a reason that shows the primary metric of the served model and of the new
// model.
func compareMetrics(labelTask task.Task, served, own Evaluation) *reasons.Reason {
	return reasons.New(reasons.NotBetter, labelTask.Figures()[0].Title,
		decimal(served.primaryMetric(labelTask)),
		decimal(own.primaryMetric(labelTask)))
}

// whyNotReleased returns the reason why the metrics do not justify releasing a newly trained model,
// or nil if they do. Either the model has no primary metric, or it is no better than the served
// model on the same rows.
func (j *Job) whyNotReleased(labelTask task.Task, served, own Evaluation) *reasons.Reason {
	switch {
	case j.Served.IsZero():
		return nil
	case own.primaryMetric(labelTask) == task.Unknown:
		return reasons.New(reasons.NoMetric, labelTask.Figures()[0].Title)
	case !own.Better(labelTask, served):
		return compareMetrics(labelTask, served, own)
	}
	return nil
}

// whyNotByReview returns the reason why the review prevents a release, or nil if the model may be
// released. In the review, nodes compare the new model with the served model row by row.
//
// The byFigures argument is the result of comparing only the models' metrics. It decides instead if
// the review covers less than three quarters of the evaluating nodes or rows, for example because
// some nodes run an older version.
func (j *Job) whyNotByReview(
	m review.Model, served, own Evaluation, byFigures *reasons.Reason,
) *reasons.Reason {
	labelTask := j.task()
	metricsText := compareMetrics(labelTask, served, own)
	switch nodes := int64(m.Nodes); {
	case 2*int64(m.WorseNodes) > nodes && 2*nodes >= own.Nodes:
		return reasons.New(reasons.WorseForNodes, m.WorseNodes, m.Nodes, metricsText)
	case 2*m.WorseRows > max(m.Gain.Count, own.Examples):
		return reasons.New(reasons.WorseForRows, m.WorseNodes, m.Nodes, m.Gain.Count, metricsText)
	case 4*nodes < 3*own.Nodes || 4*m.Gain.Count < 3*own.Examples:
		return byFigures
	case !m.Gain.Exceeds(j.Plan.Margin):
		return reasons.New(reasons.LossNotLower, metricsText, m.Gain.Count,
			describeMissedMargin(j.Plan.Margin))
	case isSignificantlyWorse(labelTask, served, own):
		return reasons.New(reasons.MetricDegraded, metricsText)
	}
	return nil
}

// isSignificantlyWorse reports whether a model's primary metric is below that of the served model
// by more than sampling noise.
//
// It always returns false for metrics where lower is better, such as RMSE. The row-by-row review
// has already compared the loss in that case. Also, the error sums of two models are in different
// units if the models use different column statistics.
func isSignificantlyWorse(labelTask task.Task, served, own Evaluation) bool {
	before, after := served.counts(), own.counts()
	return !labelTask.Figures()[0].Lower &&
		!labelTask.Within(&before, &after, noiseTolerance(own.effectiveSampleSize()))
}

// effectiveSampleSize returns the number of examples that determines the precision of the primary
// metric. For an AUC, this is the number of examples in the rarer class (Birnbaum and Klose,
// "Bounds for the variance of the Mann-Whitney statistic", 1957).
func (e *Evaluation) effectiveSampleSize() int64 {
	if len(e.Positives) == 0 {
		return e.Examples
	}
	var positives int64
	for _, n := range e.Positives {
		positives += n
	}
	return min(positives, e.Examples-positives)
}

// describeMissedMargin describes a loss that misses the required margin, given in tenths of a
// standard error. Apply stores the result in the job's reason, so these texts must not be reworded.
func describeMissedMargin(margin int32) string {
	switch {
	case margin > 0:
		return fmt.Sprintf("not lower by %d.%d standard errors", margin/10, margin%10)
	case margin < 0:
		return fmt.Sprintf("higher by %d.%d standard errors or more", -margin/10, -margin%10)
	}
	return "not lower"
}

// minTolerance is the decrease in the primary metric that is tolerated regardless of the number of
// rows, in millionths. The histograms from which an AUC is computed cannot resolve smaller
// differences.
const minTolerance = 2000

// noiseTolerance returns how far the primary metric may decrease by sampling noise on n rows, in
// millionths. It is 1/(2√n), the largest possible standard error of a proportion. The noise in the
// difference between two models evaluated on the same rows is smaller than that.
func noiseTolerance(rows int64) int64 {
	return max(new(big.Int).Sqrt(big.NewInt(25e10/max(rows, 1))).Int64(), minTolerance)
}
