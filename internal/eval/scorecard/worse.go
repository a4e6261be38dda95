package scorecard

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
)

const (
	// worseZScore is high, because every node is tested every day, and the result is a critical alert.
	worseZScore = 4.5
	// GateZScore replaces worseZScore in the release gate, which tests each model once.
	GateZScore = 3
	// worseBy is the smallest gap to the baseline, as a fraction of the baseline's metric.
	worseBy = .1
	// minShareGap is the smallest gap in a metric between 0 and 1. Reports round these to 0.01.
	minShareGap = .02
)

// Result is a model's metric beside its baseline's on the same rows, without their variances.
type Result struct {
	Metric          string // a key, such as auc
	Model, Baseline float64
	// Weight is the number of independent rows. For an AUC, it is positives × negatives / rows. For a
	// classifier's cross entropy, it counts only the rows outside the most frequent class.
	Weight float64
	// Evenness is the model's MAE divided by its RMSE. Only an RMSE needs it.
	Evenness float64
}

// ClearlyWorse reports whether the model is clearly worse than its baseline. It treats the two as
// independent, which overstates the noise if they err on the same rows.
func (r Result) ClearlyWorse() bool { return r.WorseBy(worseZScore) }

// WorseBy is ClearlyWorse with another number of standard errors.
func (r Result) WorseBy(z float64) bool {
	n, variance := r.Weight, 0.
	switch r.Metric {
	case "auc":
		variance = 1. / 12 // Mann and Whitney 1947
	case "rmse":
		// An RMSE of normal errors has a variance of RMSE² / 2n. Long tails leave fewer effective rows.
		even := min(1, math.Pi/2*r.Evenness*r.Evenness)
		n *= even * even
		variance = (r.Model*r.Model + r.Baseline*r.Baseline) / 2
	case CrossEntropy:
		variance = r.Model*r.Model + r.Baseline*r.Baseline
	default:
		variance = r.Model*(1-r.Model) + r.Baseline*(1-r.Baseline)
	}
	return n > 0 && r.worse(z, math.Sqrt(variance/n), int64(n))
}

// worse is ClearlyWorse for a known standard error of the gap, from n independent observations.
func (r Result) worse(z, stdErr float64, n int64) bool {
	if r.Metric == "rmse" || r.Metric == CrossEntropy {
		return eval.CompareMeans(r.Baseline, r.Model, stdErr, n).
			Worse(z, eval.MinEffect{Relative: worseBy})
	}
	return eval.CompareMeans(1-r.Baseline, 1-r.Model, stdErr, n).
		Worse(z, eval.MinEffect{Absolute: max(worseBy*r.Baseline, minShareGap)})
}

// LeadOnTest compares a model with its baseline on test rows, given its gain in the primary metric.
// The model is Behind only by the margins of the release gate.
func LeadOnTest(own, base Metrics, g *Gain, size Size) Lead {
	lead := g.Lead()
	if lead == Ahead {
		return lead
	}
	if lead == Behind {
		r := Result{Metric: own.Figures[0].Key, Model: own.Primary(), Baseline: base.Primary()}
		stdErr := (*g.High - g.Value) / eval.StudentCritical(Confidence, float64(size.Groups-1))
		if r.worse(GateZScore, stdErr, size.Groups) {
			return Behind
		}
		lead = Level
	}
	// A classifier that guesses is as accurate as its baseline, but may be sure of its guesses.
	loss := Result{Metric: CrossEntropy, Model: own.Value(CrossEntropy),
		Baseline: base.Value(CrossEntropy), Weight: float64(size.RareGroups)}
	if size.Classifies && loss.WorseBy(GateZScore) {
		return Behind
	}
	return lead
}

// ClearlyWorse is Result.ClearlyWorse for a card with variances. The arguments are as for Message.
func (c Card) ClearlyWorse(kind schemas.Kind, rareClasses bool) bool {
	return c.WorseBy(worseZScore, kind, rareClasses)
}

// WorseBy is ClearlyWorse with another number of standard errors.
func (c Card) WorseBy(z float64, kind schemas.Kind, rareClasses bool) bool {
	s := c.headline(kind, rareClasses)
	if !s.Gain.ClearlyBelow() {
		return false
	}
	stdErr := (*s.Gain.High - s.Gain.Value) / eval.StudentCritical(Confidence, float64(c.Folds-1))
	return Result{Metric: s.Metric.Key, Model: s.Model, Baseline: s.Baseline}.worse(z, stdErr, c.Folds)
}

// headline returns the summary of the metric that Message reports.
func (c Card) headline(kind schemas.Kind, rareClasses bool) Summary {
	if rareClasses && kind == schemas.Category {
		return c.Summary(kind, 1, Confidence)
	}
	return c.Summary(kind, 0, Confidence)
}

// LiveWorse returns the result that shows a model to be clearly worse than its baseline on live
// rows, or nil if there is none. The arguments are as for LiveMessage.
//
// An unusual day can shift all labels, so the verdict of LiveMessage must be NotBetter too. Such a
// shift does not reverse a ranking, so for an AUC the newest day alone is also enough.
func LiveWorse(kind schemas.Kind, rareClasses bool, days []Live) *Result {
	days = slices.DeleteFunc(slices.Clone(days), func(d Live) bool { return d.Weight == 0 })
	if LiveMessage(kind, rareClasses, days).GetVerdict() == string(NotBetter) {
		if r := SumLive(days...).Result(kind, rareClasses); r.ClearlyWorse() {
			return &r
		}
	}
	if kind == schemas.Boolean && len(days) > 0 {
		if r := days[len(days)-1].Result(kind, rareClasses); r.ClearlyWorse() {
			return &r
		}
	}
	return nil
}

// Result returns the metric that LiveMessage reports. The card must have metrics.
func (l Live) Result(kind schemas.Kind, rareClasses bool) Result {
	s := l.headline(kind, rareClasses)
	r := Result{Metric: s.Metric.Key, Model: s.Model, Baseline: s.Baseline,
		Weight: l.Weight * l.Weight / l.Noise}
	switch r.Metric {
	case "rmse":
		r.Evenness = l.Summary(kind, 1, Confidence).Model / s.Model
	case CrossEntropy:
		r.Weight *= 1 - l.Summary(kind, 0, Confidence).Baseline
	}
	return r
}
