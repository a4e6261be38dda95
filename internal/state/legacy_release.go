package state

import (
	"fmt"
	"math/big"
	"slices"

	"choir.example/internal/eval/review"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state/legacyrules"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Before protocol 8, Apply decides whether a run's model is better than the served one. The leader
// only says whether it is held. These rules and their sentences must never change; see package
// legacyrules.

// legacyDecision decides about the model of a PublishRelease command.
func (t *transition) legacyDecision(
	j *Job, spec *choirv1.JobSpec, c *choirv1.PublishRelease, e evaluated,
) (d decision, _ error) {
	for _, v := range c.Variants {
		if v.Published || v.Reason != "" {
			return d, fmt.Errorf("%w: variant %s must leave the published and reason fields empty; the "+
				"quality gate sets these fields", ErrFormat, v.Name)
		}
	}
	if c.Gate.GetReason() != "" {
		if err := checkReason(c.Gate); err != nil {
			return d, err
		}
		d.hold = &Hold{Why: reasonpb.Of(c.Gate)}
	}

	variants := e.variants
	served := e.served
	if r := e.round; r != nil {
		all := j.legacyEvaluations(r)
		variants = all[e.winner.First:]
		if j.endsWithServed(r) {
			served = all[len(all)-1]
		} else if i := slices.Index(r.Candidates, j.Served); i >= 0 && protocol.RunPlans.In(r.Protocol) {
			// The run trained on the same rows as the served model, and reproduced that model exactly.
			// The served model is therefore one of the run's own candidates.
			served = all[i]
		}
	}
	for i, v := range c.Variants {
		d.withheld = append(d.withheld, t.legacyGate(j, spec, v.Name, variants[0], variants[i]))
	}
	// A trial that loses is discarded even if it is held, because nobody asked for its model.
	if spec.EveryMs > 0 && (d.hold == nil || j.Plan.Trial) {
		d.lost = t.whyLost(j, spec, served, variants[0])
	}
	return d, nil
}

// whyLost returns why a recurring job's run does not replace the served release, or nil if it does.
func (t *transition) whyLost(j *Job, spec *choirv1.JobSpec, served, own Evaluation) *reasons.Reason {
	why := j.whyNotReleased(j.task(), served, own)
	// If the run's plan sets a margin, the new model must beat the served model by that margin.
	// Only the nodes' row-by-row comparison can show this, so reject the model for now. The code
	// below reconsiders the rejection if enough nodes made the comparison.
	if why == nil && j.Plan.Margin > 0 && !j.Served.IsZero() {
		why = reasons.New(reasons.TooFewReviews)
	}
	var m review.Model
	if w, ok := j.LegacyWinner(spec); ok && !j.Closed(spec.Rounds+1).HasRival {
		m = j.Comparison(spec, w)
	}
	if m.Nodes > 0 && own.primaryMetric(j.task()) != task.Unknown {
		rows := own.Examples
		// Evaluations also count rows with unlisted labels, which have no loss to compare.
		if protocol.UnlistedLabels.In(t.Speaks()) && int64(m.Nodes) >= own.Nodes {
			rows = m.Gain.Count
		}
		why = j.whyNotByReview(m, served, own, rows, why)
	}
	if why != nil {
		return notReleased(why)
	}
	return nil
}

// compareMetrics returns the message that a new model is not better than the served one. The
// message shows the primary metric of both models.
func compareMetrics(labelTask task.Task, served, own Evaluation) *reasons.Reason {
	if own.estimate && served.primaryMetric(labelTask) != task.Unknown {
		return reasons.New(reasons.DiffersFromServed, labelTask.Figures()[0].Title,
			gap(labelTask, own, served))
	}
	if values := own.Figures(labelTask); task.Primary(labelTask, values) > 0 {
		before := served.Figures(labelTask)
		if len(before) == 0 || task.LacksLoss(labelTask, before) || task.LacksLoss(labelTask, values) {
			return reasons.New(reasons.NoMetric, "loss")
		}
		return reasons.New(reasons.NotBetter, "loss", legacyrules.Decimal(before[len(before)-1]),
			legacyrules.Decimal(own.primaryMetric(labelTask)))
	}
	return reasons.New(reasons.NotBetter, labelTask.Figures()[0].Title,
		legacyrules.Decimal(served.primaryMetric(labelTask)),
		legacyrules.Decimal(own.primaryMetric(labelTask)))
}

// whyNotReleased compares a new model's evaluation (`own`) with the served model's evaluation on
// the same rows. It returns nil if the new model may be released. Otherwise it returns the reason:
// the new model's primary metric is unknown, or is no better than the served model's.
func (j *Job) whyNotReleased(labelTask task.Task, served, own Evaluation) *reasons.Reason {
	switch {
	case j.Served.IsZero():
		return nil
	case own.lacksMetrics(labelTask):
		return reasons.New(reasons.NoMetric, "accuracy or loss")
	case own.primaryMetric(labelTask) == task.Unknown:
		return reasons.New(reasons.NoMetric, labelTask.Figures()[0].Title)
	case !own.Better(labelTask, served):
		return compareMetrics(labelTask, served, own)
	}
	return nil
}

// basketMargin lets a basket recommender be two standard errors worse than the served one; see
// review.Plan.Margin. Its counts are newer, but a day's gain is too small to measure.
const basketMargin = -20

// whyNotByReview uses the nodes' review to decide whether a new model may be released. In a review,
// nodes compare the new model with the served model row by row. The result is nil if the model may
// be released, and otherwise the reason for rejecting it.
//
// The argument byFigures is a fallback decision, based only on the two models' overall metrics. It
// is used if the review covers less than three quarters of the evaluating nodes or of their rows.
// This can happen if some nodes run an older version.
func (j *Job) whyNotByReview(
	m review.Model, served, own Evaluation, rows int64, byFigures *reasons.Reason,
) *reasons.Reason {
	labelTask := j.task()
	metricsText := compareMetrics(labelTask, served, own)
	margin := j.Plan.Margin
	if j.Declared().Family.UsesLog {
		margin = basketMargin
	}
	switch nodes := int64(m.Nodes); {
	case 2*int64(m.WorseNodes) > nodes && 2*nodes >= own.Nodes:
		return reasons.New(reasons.WorseForNodes, m.WorseNodes, m.Nodes, metricsText)
	case 2*m.WorseRows > max(m.Gain.Count, rows):
		return reasons.New(reasons.WorseForRows, m.WorseNodes, m.Nodes, m.Gain.Count, metricsText)
	case 4*nodes < 3*own.Nodes || 4*m.Gain.Count < 3*rows:
		return byFigures
	case !m.Gain.Exceeds(margin) && own.estimate:
		return reasons.New(reasons.GainTooSmall, metricsText, describeMissedMargin(margin))
	case !m.Gain.Exceeds(margin):
		return reasons.New(reasons.LossNotLower, metricsText, m.Gain.Count,
			describeMissedMargin(margin))
	case isSignificantlyWorse(labelTask, served, own):
		return reasons.New(reasons.MetricDegraded, metricsText)
	}
	return nil
}

// isSignificantlyWorse reports whether a new model's primary metric is below that of the served
// model by more than sampling noise.
//
// It always returns false for error metrics such as RMSE, for two reasons. First, the nodes have
// already compared the two models' errors row by row. Second, models with different column
// statistics measure errors in different units, so their totals cannot be compared.
func isSignificantlyWorse(labelTask task.Task, served, own Evaluation) bool {
	return !labelTask.Figures()[0].Lower &&
		!within(labelTask, served, own, noiseTolerance(new(own.counts()).EffectiveSampleSize()))
}

// describeMissedMargin returns a phrase that explains that a new model's loss was not sufficiently
// lower than the served model's. `margin` is the required reduction, in tenths of a standard error.
// The phrase is stored in the replicated state, so it must not be reworded.
func describeMissedMargin(margin int32) string {
	switch {
	case margin > 0:
		return fmt.Sprintf("not lower by %d.%d standard errors", margin/10, margin%10)
	case margin < 0:
		return fmt.Sprintf("higher by %d.%d standard errors or more", -margin/10, -margin%10)
	}
	return "not lower"
}

// minTolerance is the lower limit of noiseTolerance, in millionths. A smaller drop in the primary
// metric is always treated as noise. AUC is computed from histograms, which are too coarse to
// measure such a drop.
const minTolerance = 2000

// noiseTolerance returns the largest drop in the primary metric that is treated as sampling noise,
// in millionths. For n rows the result is 1/(2√n), but at least minTolerance. 1/(2√n) is the
// largest possible standard error of a proportion. It serves as an upper bound on the noise when
// two models are compared on the same rows.
func noiseTolerance(rows int64) int64 {
	return max(new(big.Int).Sqrt(big.NewInt(25e10/max(rows, 1))).Int64(), minTolerance)
}
