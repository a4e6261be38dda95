package releasegate

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/eval"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/model/task"
)

const (
	// pairedMargin is how far a model's loss must trail row by row, in tenths of a standard error.
	pairedMargin = 25
	// unpairedZScore multiplies an upper bound on the standard error of one model's metric. Two models
	// that err on the same rows differ by much less than that error.
	unpairedZScore = 2
	// minGap is the smallest gap that matters, as a fraction of the served model's metric. A short
	// training with another seed can change the metric by nearly as much.
	minGap = .03
	// minLossGap applies to a loss that decides without the primary metric.
	minLossGap = .1
	// minRecentRows is the number of rows from which a change of the loss is detected.
	minRecentRows = 10
)

// whyHeld returns why a model is clearly worse than its rival or its baseline, or cannot be compared
// with the rival. Otherwise it returns nil.
func (e Evidence) whyHeld() *reasons.Reason {
	own := e.own()
	rival := e.Rival
	primary := task.Primary(e.Task, own.Values)
	switch {
	case rival == nil && (e.IsSynthetic || !own.has(primary)):
		return nil
	case rival == nil:
		return e.belowBaseline()
	case rival.Incomparable != "":
		return reasons.New(reasons.NotCompared, rival.Version, rival.Incomparable)
	case primary > 0 && !own.has(primary):
		return reasons.New(reasons.NotCompared, rival.Version,
			"the trainers reported no accuracy, and no loss that is in range")
	}
	var why *reasons.Reason
	if own.has(primary) { // otherwise it fails its quality gate
		why = e.trailsRival(primary)
	}
	if why == nil && rival.NeedsRecentRows {
		return reasons.New(reasons.NotCompared, rival.Version,
			"it was trained on recent rows only, and a comparison on those needs a complete fixed set")
	}
	return why
}

// trailsRival is whyHeld for a model that has its primary metric, and a rival on the same rows.
func (e Evidence) trailsRival(primary int) *reasons.Reason {
	own := e.own()
	rival := e.Rival
	if !rival.has(primary) || e.Log == nil && rival.Rows < own.Rows {
		return reasons.New(reasons.NotCompared, rival.Version, "some nodes could not evaluate it")
	}
	i, worse := trails(e.Task, primary, own, rival.Score, e.Review.Gain)
	if worse && own.IsEstimate {
		return e.trailsWithinNodes(fmt.Sprint("release ", rival.Version), e.Task.Figures()[i],
			own.Values[i], rival.Values[i])
	}
	if worse {
		is, was := format.MetricPair(own.value(i), rival.value(i))
		title := e.Task.Figures()[i].Title
		if primary > 0 { // a trainer chooses its own loss function
			title = "loss"
		}
		unit := "row"
		if e.Log != nil {
			unit = e.Log.Unit
		}
		return reasons.New(reasons.WorseThanServed, rival.Version, title, is, was,
			format.Count(own.Rows, unit))
	}
	if trailsOnRecentRows(own.Recent, rival.Recent) {
		return reasons.New(reasons.WorseOnRecentRows, rival.Version, format.Count(own.Recent.Count, "row"))
	}
	// Holding a clear improvement would leave the nodes with a model that is further below the baseline.
	reversed := e.Review.Gain
	reversed.Sum = -reversed.Sum
	if _, improves := trails(e.Task, primary, rival.Score, own, reversed); improves {
		return nil
	}
	return e.belowBaseline()
}

func (e Evidence) trailsWithinNodes(rival string, metric task.Figure, own, other int64) *reasons.Reason {
	return reasons.New(reasons.TrailsWithinNodes, rival, metric.Title, e.gap(metric, own, other))
}

// trails reports whether model a is clearly worse than model b, and the index of the metric that
// shows it. `gain` is the loss of b minus that of a.
func trails(t task.Task, primary int, a, b Score, gain eval.Moments) (metric int, worse bool) {
	figures := t.Figures()
	higherLoss := gain.Count > 0 && !gain.Exceeds(-pairedMargin)
	if figures[primary].Lower {
		// Errors can have long tails, which only the comparison row by row takes into account.
		gap := a.value(primary)/b.value(primary) - 1
		unpaired := gain.Count == 0 && gap > unpairedZScore/math.Sqrt(float64(a.Rows))
		return primary, gap > minGap && (higherLoss || unpaired)
	}
	gap := b.value(0) - a.value(0)
	mean := (a.value(0) + b.value(0)) / 2
	stdErr := eval.ProportionStdErr(mean, float64(a.sampleSize()))
	if gap > minGap*b.value(0) && (higherLoss || gap > unpairedZScore*stdErr) {
		return 0, true
	}
	i := lossIndex(t)
	return i, i > 0 && gap >= 0 && higherLoss && a.value(i) > (1+minLossGap)*b.value(i)
}

// trailsOnRecentRows reports whether the losses a are clearly higher than b. After concept drift, a model
// that has learnt the old rows can be the better one on all rows together.
func trailsOnRecentRows(a, b eval.Moments) bool {
	if min(a.Count, b.Count) < minRecentRows {
		return false
	}
	stdErr := math.Sqrt(a.Variance()/float64(a.Count) + b.Variance()/float64(b.Count))
	return eval.CompareMeans(b.Mean(), a.Mean(), stdErr, a.Count).
		Worse(scorecard.GateZScore, eval.MinEffect{Relative: minLossGap})
}

// lossIndex returns the index of the cross entropy among a task's metrics, or -1.
func lossIndex(t task.Task) int {
	return slices.IndexFunc(t.Figures(), func(f task.Figure) bool { return f.Key == scorecard.CrossEntropy })
}
