package releasegate

import (
	"fmt"
	"math/big"

	"choir.example/internal/eval/gate"
	"choir.example/internal/reasons"
	"choir.example/model/task"
)

const (
	// basketMargin lets a basket recommender be two standard errors worse than the served one; see
	// review.Plan.Margin. Its counts are newer, but a day's gain is too small to measure.
	basketMargin = -20
	// minTolerance is the lower limit of noiseTolerance, in millionths. AUC is computed from
	// histograms, which are too coarse to measure a smaller drop.
	minTolerance = 2000
)

// whyLost returns why a run's model is no better than the release that it continued. It returns nil if
// the model is better, or need not be.
func (e Evidence) whyLost() *reasons.Reason {
	if e.Run == nil {
		return nil
	}
	own := e.own()
	served := e.Run.Served
	switch {
	case own.LacksMetrics(e.Task):
		return reasons.New(reasons.NoMetric, "accuracy or loss")
	case own.Primary(e.Task) == task.Unknown:
		return reasons.New(reasons.NoMetric, e.Task.Figures()[0].Title)
	}
	metrics := e.compareMetrics()

	// Evaluations also count rows with unlisted labels, which have no loss to compare.
	m := e.Review
	nodes := int64(m.Nodes)
	rows := own.Rows
	if nodes >= own.Nodes {
		rows = m.Gain.Count
	}

	// A model that harms most nodes or rows loses, whatever it gains on the others.
	if 2*int64(m.WorseNodes) > nodes && 2*nodes >= own.Nodes {
		if e.HidesFigures {
			return reasons.New(reasons.WorseForNodes, "most", m.Nodes, metrics)
		}
		return reasons.New(reasons.WorseForNodes, m.WorseNodes, m.Nodes, metrics)
	}
	if 2*m.WorseRows > max(m.Gain.Count, rows) { // an estimate has no WorseRows
		return reasons.New(reasons.WorseForRows, m.WorseNodes, m.Nodes, m.Gain.Count, metrics)
	}

	// The overall metrics decide if the review covers less than three quarters of the evaluating nodes
	// or of their rows. They cannot show that a model wins by a margin.
	if nodes == 0 || 4*nodes < 3*own.Nodes || 4*m.Gain.Count < 3*rows {
		switch {
		case !task.Better(e.Task, own.Values, served.Values):
			return metrics
		case e.Run.Margin > 0:
			return reasons.New(reasons.TooFewReviews)
		}
		return nil
	}

	margin := e.Run.Margin
	if e.Log != nil {
		margin = basketMargin
	}
	if !m.Gain.Exceeds(margin) {
		if own.IsEstimate {
			return reasons.New(reasons.GainTooSmall, metrics, describeMissedMargin(margin))
		}
		return reasons.New(reasons.LossNotLower, metrics, m.Gain.Count, describeMissedMargin(margin))
	}

	// A lower loss does not excuse a primary metric that has fallen by more than noise. An error such as
	// the RMSE is exempt: the nodes have compared it row by row, and models with different column
	// statistics measure it in different units.
	if !e.Task.Figures()[0].Lower && !within(e.Task, served, own, noiseTolerance(own.sampleSize())) {
		return reasons.New(reasons.MetricDegraded, metrics)
	}
	return nil
}

// compareMetrics returns the message that a run's model is not better than the served one, with the
// primary metric of both.
func (e Evidence) compareMetrics() *reasons.Reason {
	own := e.own()
	served := e.Run.Served
	metric := e.Task.Figures()[0]
	if own.IsEstimate && served.Primary(e.Task) != task.Unknown {
		return reasons.New(reasons.DiffersFromServed, metric.Title,
			e.gap(metric, own.Primary(e.Task), served.Primary(e.Task)))
	}
	if own.IsEstimate {
		return reasons.New(reasons.NoMetric, metric.Title)
	}
	if task.Primary(e.Task, own.Values) == 0 {
		return reasons.New(reasons.NotBetter, metric.Title, gate.Decimal(served.Primary(e.Task)),
			gate.Decimal(own.Primary(e.Task)))
	}
	// The trainers report no accuracy, so their losses are compared.
	if len(served.Values) == 0 || task.LacksLoss(e.Task, served.Values) {
		return reasons.New(reasons.NoMetric, "loss")
	}
	return reasons.New(reasons.NotBetter, "loss", gate.Decimal(served.Values[len(served.Values)-1]),
		gate.Decimal(own.Primary(e.Task)))
}

// describeMissedMargin says that a loss was not sufficiently lower than the served model's. `margin` is
// the required reduction, in tenths of a standard error.
func describeMissedMargin(margin int32) string {
	switch {
	case margin > 0:
		return fmt.Sprintf("not lower by %d.%d standard errors", margin/10, margin%10)
	case margin < 0:
		return fmt.Sprintf("higher by %d.%d standard errors or more", -margin/10, -margin%10)
	}
	return "not lower"
}

// noiseTolerance returns the largest drop in the primary metric that is treated as sampling noise, in
// millionths. For n rows it is 1/(2√n), the largest possible standard error of a proportion. That
// bounds the noise when two models are compared on the same rows.
func noiseTolerance(rows int64) int64 {
	return max(new(big.Int).Sqrt(big.NewInt(25e10/max(rows, 1))).Int64(), minTolerance)
}
