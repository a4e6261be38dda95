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

// tracksRunOutcomes reports whether the current protocol version records how each run ended
// (Job.Ending) and which nodes have evaluated each model (State.Backers).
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
	// The plan requires the new model to win by a margin, which only the nodes' row-by-row
	// comparison can show. Reject the model for now. The code below overrides this if enough nodes
	// made that comparison.
	if why == nil && j.Plan.Margin > 0 && !j.Served.IsZero() {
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

// notReleased returns the message that a run's model was not released, with why as the explanation.
func notReleased(why *reasons.Reason) *reasons.Reason {
	return reasons.New(reasons.NotReleased, why)
}

// compareMetrics returns the message that a new model is not better than the served one. The
// message shows the primary metric of both models.
func compareMetrics(labelTask task.Task, served, own Evaluation) *reasons.Reason {
	return reasons.New(reasons.NotBetter, labelTask.Figures()[0].Title,
		decimal(served.primaryMetric(labelTask)),
		decimal(own.primaryMetric(labelTask)))
}

// whyNotReleased compares the metrics of a new model (own) with those of the served model on the
// same rows. It returns nil if the new model may be released. Otherwise it returns the reason:
// either the new model's primary metric is unknown, or the new model is not better.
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

// whyNotByReview decides on a release using the review, in which nodes compare the new model with
// the served model row by row. It returns nil if the new model may be released, and otherwise the
// reason why not.
//
// The review may cover less than three quarters of the evaluating nodes or rows, for example
// because some nodes run an older version. In that case, the function falls back to the byFigures
// argument, which is the result of comparing only the models' overall metrics.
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

// isSignificantlyWorse reports whether a new model's primary metric is below that of the served
// model by more than sampling noise.
//
// It always returns false for error metrics such as RMSE, where lower is better. The nodes have
// already compared the two models' errors row by row. Also, the summed errors are not comparable if
// the models use different column statistics, because their units then differ.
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

// describeMissedMargin returns a phrase that explains that a new model's loss is not low enough
// compared with the served model's. The margin argument is the required improvement, in tenths of a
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

// minTolerance is the smallest value that noiseTolerance returns, in millionths. A smaller decrease
// in the primary metric always counts as noise, because the histograms from which an AUC is
// computed cannot resolve it.
const minTolerance = 2000

// noiseTolerance returns how far the primary metric may decrease by sampling noise on n rows, in
// millionths. It is 1/(2√n), the largest possible standard error of a proportion. The noise in the
// difference between two models evaluated on the same rows is smaller than that.
func noiseTolerance(rows int64) int64 {
	return max(new(big.Int).Sqrt(big.NewInt(25e10/max(rows, 1))).Int64(), minTolerance)
}
