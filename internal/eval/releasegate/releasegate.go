// Package releasegate decides whether a new model is held instead of published. The same rule
// applies to every run of every job, and to pushed models:
//
//	why := releasegate.Check(labelTask, candidate, &served) // nil if the model may be published
//
// A model is held if it is clearly worse than the served release on the same rows, or than its
// baseline. The leader decides and Apply records the result, so the rule may change between versions.
// Package gate compares the variants of one model instead.
package releasegate

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/eval"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/difference"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/model"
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

// Score is a model's evaluation, summed over nodes.
type Score struct {
	model.Evaluation
	Values []int64 // the task's metrics, in millionths

	// IsEstimate is true if only the differences between scores are accurate; see package
	// difference.
	IsEstimate bool

	// Recent holds the losses on the newest rows, if the served release was trained only on those.
	Recent eval.Moments

	// The other fields are needed only for the new model.
	Baseline baseline.Metrics
	Log      *scorecard.Log // nil unless the model recommends from baskets or events
	// Mixed is true for a forecast of totals. Nodes serve it in a mix with their baselines, whose
	// weights follow their errors, so it is never held for trailing them.
	Mixed bool
}

// Served is the served release, evaluated on the same rows as the new model.
type Served struct {
	Score
	Version uint64
	// Gain is the served model's loss minus the new model's. It is zero unless nodes have compared
	// the two row by row.
	Gain eval.Moments
}

// Check returns why a model is held, or nil if it may be published. `served` is nil if there is no
// release to compare with.
func Check(t task.Task, own Score, served *Served) *reasons.Reason {
	primary := task.Primary(t, own.Values)
	if served != nil && primary > 0 && !own.has(primary) {
		return reasons.New(reasons.NotCompared, served.Version,
			"the trainers reported no accuracy, and no loss that is in range")
	}
	if !own.has(primary) {
		return nil // it fails its quality gate, or is a trainer's first model
	}
	if served == nil {
		return belowBaseline(t, own)
	}
	if !served.has(primary) || own.Log == nil && served.Examples < own.Examples {
		return reasons.New(reasons.NotCompared, served.Version, "some nodes could not evaluate it")
	}
	if i, worse := trails(t, primary, own, served.Score, served.Gain); worse && own.IsEstimate {
		return trailsWithinNodes(fmt.Sprint("release ", served.Version), t.Figures()[i], own.Values[i],
			served.Values[i])
	} else if worse {
		is, was := format.MetricPair(own.value(i), served.value(i))
		title := t.Figures()[i].Title
		if primary > 0 { // a trainer chooses its own loss function
			title = "loss"
		}
		return reasons.New(reasons.WorseThanServed, served.Version, title, is, was,
			format.Count(own.Examples, own.unit()))
	}
	if trailsOnRecentRows(own.Recent, served.Recent) {
		return reasons.New(reasons.WorseOnRecentRows, served.Version, format.Count(own.Recent.Count, "row"))
	}
	// Holding a clear improvement would leave the nodes with a model that is further below the baseline.
	reversed := served.Gain
	reversed.Sum = -reversed.Sum
	if _, improves := trails(t, primary, served.Score, own, reversed); improves {
		return nil
	}
	return belowBaseline(t, own)
}

// Explain says that a release is held, why, and how to publish it. The result is for display only.
func Explain(name string, version uint64, why *reasons.Reason) *reasons.Reason {
	return reasons.New(reasons.ReleaseHeld, version, why, reasons.New(reasons.FixRelease, version, name))
}

// trails reports whether model a is clearly worse than model b, and the index of the metric that
// shows it. `gain` is the loss of b minus that of a.
func trails(t task.Task, primary int, a, b Score, gain eval.Moments) (metric int, worse bool) {
	figures := t.Figures()
	higherLoss := gain.Count > 0 && !gain.Exceeds(-pairedMargin)
	if figures[primary].Lower {
		// Errors can have long tails, which only the comparison row by row takes into account.
		gap := a.value(primary)/b.value(primary) - 1
		unpaired := gain.Count == 0 && gap > unpairedZScore/math.Sqrt(float64(a.Examples))
		return primary, gap > minGap && (higherLoss || unpaired)
	}
	gap := b.value(0) - a.value(0)
	mean := (a.value(0) + b.value(0)) / 2
	stdErr := eval.ProportionStdErr(mean, float64(a.EffectiveSampleSize()))
	if gap > minGap*b.value(0) && (higherLoss || gap > unpairedZScore*stdErr) {
		return 0, true
	}
	i := lossIndex(t)
	return i, i > 0 && gap >= 0 && higherLoss && a.value(i) > (1+minLossGap)*b.value(i)
}

func trailsWithinNodes(rival string, metric task.Figure, own, other int64) *reasons.Reason {
	return reasons.New(reasons.TrailsWithinNodes, rival, metric.Title,
		difference.Gap(metric, own, other))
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

func (s Score) has(metric int) bool {
	return metric < len(s.Values) && s.Values[metric] != task.Unknown
}

func (s Score) value(metric int) float64 { return float64(s.Values[metric]) / 1e6 }

func (s Score) unit() string {
	if s.Log != nil {
		return s.Log.Unit
	}
	return "row"
}
