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

// tracksRunOutcomes reports whether the state remembers who stands behind releases, and how runs
// end.
func (s *State) tracksRunOutcomes() bool { return protocol.RunOutcomes.In(s.Speaks()) }

// decideRelease decides whether a recurring job's run replaces the served release. It returns the
// run's outcome and, unless that is RunReleased, the rule that has held it back.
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
	if why == nil && j.Plan.Margin > 0 && !j.Served.IsZero() { // unless the review decides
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

// notReleased returns the reason of a run that releases nothing.
func notReleased(why *reasons.Reason) *reasons.Reason {
	return reasons.New(reasons.NotReleased, why)
}

// compareMetrics states the first metric of the served model and of the new one.
func compareMetrics(labelTask task.Task, served, own Evaluation) *reasons.Reason {
	return reasons.New(reasons.NotBetter, labelTask.Figures()[0].Title,
		decimal(served.primaryMetric(labelTask)),
		decimal(own.primaryMetric(labelTask)))
}

// whyNotReleased says why a newly trained model is not released, empty if it is. Measured on the
// same rows, the model is no better than the served one, or it lacks the figure to compare.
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

// whyNotByReview says why a review keeps a model from being released, empty if it does not.
// byFigures is what the figures alone say. They decide if the review lacks over a quarter of the
// judging nodes or rows, as when nodes have an older program.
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

// isSignificantlyWorse reports whether a model's first figure is below the served one's by more
// than chance. An error never is: the review's loss has judged it, and the sums of two models are
// in different units if their statistics differ.
func isSignificantlyWorse(labelTask task.Task, served, own Evaluation) bool {
	before, after := served.counts(), own.counts()
	return !labelTask.Figures()[0].Lower &&
		!labelTask.Within(&before, &after, noiseTolerance(own.effectiveSampleSize()))
}

// effectiveSampleSize returns the number of examples that the first figure's precision depends on.
// For an AUC these are the examples of the rarer answer (Birnbaum and Klose, "Bounds for the
// variance of the Mann-Whitney statistic", 1957).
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

// describeMissedMargin describes a loss that misses a margin, which is in tenths of a standard
// error.
func describeMissedMargin(margin int32) string {
	switch {
	case margin > 0:
		return fmt.Sprintf("not lower by %d.%d standard errors", margin/10, margin%10)
	case margin < 0:
		return fmt.Sprintf("higher by %d.%d standard errors or more", -margin/10, -margin%10)
	}
	return "not lower"
}

// minTolerance is how far the first figure may fall on any number of rows, in millionths. The
// histograms of an AUC are no finer.
const minTolerance = 2000

// noiseTolerance returns how far the first figure may fall by chance on so many rows, in
// millionths. It is 1/(2√n), the largest standard error of a share. Two models that read the same
// rows differ by less.
func noiseTolerance(rows int64) int64 {
	return max(new(big.Int).Sqrt(big.NewInt(25e10/max(rows, 1))).Int64(), minTolerance)
}
