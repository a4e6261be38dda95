package baseline

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/eval"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// zScore is the lead that a model needs over a pooled baseline, in standard errors. It is 3 rather
// than 2, because the same rows selected the best round, and because groups differ in size.
const zScore = 3

// Compare compares a model with its baseline. `values` holds the model's metrics on the given
// number of rows (see task.Values), and its first element must be known. It returns the metric that
// shows the result, for the model and for the baseline. The latter is nil if it is unknown.
//
// `why` is nil if the model is clearly better. The scorecard decides, if there is one. A pooled
// lead must be significant, with each group as one row, and large enough for eval.Chance.Beaten.
func (b Metrics) Compare(
	t task.Task, values []int64, rows int64,
) (own, base *choirv1.Figure, why *reasons.Reason) {
	metrics := t.Figures()
	own = figure(metrics[0], values[0])
	if b.Groups == 0 {
		if why := (scorecard.Size{Unit: "row", Groups: rows}).Shortage(); why != nil {
			return own, nil, why
		}
		return own, nil, WhyUnknown(false)
	}
	base = figure(metrics[0], b.Metric)
	size := scorecard.Size{Unit: "row", Groups: b.Groups, RareGroups: b.RareGroups,
		Classifies: own.Key == "auc" || own.Key == "accuracy"}
	count := format.Count(rows, "row")
	if b.Groups < rows {
		size.Unit = "group"
		count += " in " + format.Count(b.Groups, "group")
	}
	lead := scorecard.Level
	c := b.Scorecard
	if i := slices.IndexFunc(metrics, func(f task.Figure) bool { return f.Key == c.Metric }); i >= 0 {
		own, base = figure(metrics[i], c.Model), figure(metrics[i], c.Baseline)
		lead = scorecard.Verdict(c.Verdict).Lead()
	} else {
		last := len(values) - 1
		byMetric, byLoss := b.beatenBy(own.Key, float64(values[0])/1e6, float64(values[last])/1e6)
		if byMetric || byLoss {
			lead = scorecard.Ahead
		}
		if byLoss && !byMetric && size.Shortage() == nil {
			own, base = figure(metrics[last], values[last]), figure(metrics[last], b.Loss)
		}
	}
	if c.Worse {
		lead = scorecard.Behind
	} else if i, value, worse := b.trailing(metrics, values); worse && lead != scorecard.Ahead {
		lead = scorecard.Behind
		own = figure(metrics[i], values[i])
		base = figure(metrics[i], value)
	}
	switch d := scorecard.Decide(size, lead); {
	case d.Worse:
		why = reasons.New(reasons.BelowBaseline, b.Name(metrics[0].Key), count)
	case d.Verdict == scorecard.NotBetter:
		why = reasons.New(reasons.AtBaseline, b.Name(metrics[0].Key), count)
	case d.Verdict == scorecard.TooFewRows: // with enough groups, the folds are days
		why = cmp.Or(size.Shortage(), reasons.New(reasons.TooFewPeriods, scorecard.MinGroups))
	}
	return own, base, why
}

// Name describes the strongest baseline, given the key of the task's primary metric.
func (b Metrics) Name(key string) string {
	c := b.Scorecard
	switch strongest := scorecard.Baseline(c.Strongest); {
	case c.Metric == "":
		return Name(key)
	case strongest == scorecard.Constant:
		return strongest.Name(c.Metric)
	default:
		return "the " + strongest.Name(c.Metric) + " forecast"
	}
}

// WhyUnknown explains why a release has no baseline. `synthetic` is true if the release was
// evaluated on synthetic rows.
func WhyUnknown(synthetic bool) *reasons.Reason {
	if synthetic {
		return reasons.New(reasons.NeedsPublicRows)
	}
	return reasons.New(reasons.BaselineUnknown)
}

// WhyUnmeasured explains why a masked network's release has no metrics.
func WhyUnmeasured() *reasons.Reason { return reasons.New(reasons.NoCompleteSet) }

// beatenBy reports whether a model clearly beats the baseline on its primary metric, which has the
// given key. Accuracy cannot see rare classes, so such a model may also win by its cross entropy.
func (b Metrics) beatenBy(key string, value, loss float64) (byMetric, byLoss bool) {
	n, base, baseLoss := float64(b.Groups), float64(b.Metric)/1e6, float64(b.Loss)/1e6
	higher := value-base > zScore*eval.ProportionStdErr((value+base)/2, n)
	switch key {
	case "auc":
		rare := float64(b.RareGroups)
		significant := value-base > zScore*eval.ChanceAUCStdErr(rare, max(n-rare, rare))
		return significant && eval.Chance{Loss: baseLoss}.Beaten(0, loss, &value), false
	case "accuracy":
		large := eval.Chance{Accuracy: base, Loss: baseLoss}.Beaten(value, loss, nil)
		// This is a likelihood-ratio test. A lead of z²/2 nats corresponds to z standard errors.
		return large && higher, large && 2*n*(baseLoss-loss) > zScore*zScore
	case "loss":
		// The same test, with one token for each row, because a row's tokens are not independent.
		return 2*n*(base-value) > zScore*zScore && eval.Chance{Loss: base}.Beaten(0, value, nil), false
	case "rmse":
		// This is the same test for normally distributed errors.
		significant := 2*n*math.Log(base/value) > zScore*zScore
		return significant && eval.Chance{Loss: base * base}.Beaten(0, value*value, nil), false
	}
	return higher, false
}

// Name describes the baseline of the metric with the given key.
func Name(key string) string {
	switch key {
	case "ndcg@10":
		return "recommending the most popular items"
	case "loss":
		return "the untuned model"
	}
	return "a constant prediction"
}

func figure(f task.Figure, value int64) *choirv1.Figure {
	return &choirv1.Figure{Key: f.Key, Title: f.Title, Lower: f.Lower, Millionths: value}
}
