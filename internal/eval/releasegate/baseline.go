package releasegate

import (
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/model/task"
)

// belowBaseline returns a reason if a model is clearly worse than its baseline, and otherwise nil.
func belowBaseline(t task.Task, s Score) *reasons.Reason {
	if s.Log != nil {
		return belowBasketBaseline(s)
	}
	b := s.Baseline
	own, base, notBetter := b.Compare(t, s.Values, s.Examples)
	if base == nil || notBetter == nil {
		return nil
	}
	figures := t.Figures()
	name := b.Name(figures[0].Key)
	if b.Scorecard.Worse {
		return worseThan(name, own.Title, float64(own.Millionths)/1e6, float64(base.Millionths)/1e6)
	}
	if r := pooledResult(figures[0].Key, s); b.Scorecard.Metric == "" && r.WorseBy(scorecard.GateZScore) {
		return worseThan(name, figures[0].Title, r.Model, r.Baseline)
	}
	// A classifier that guesses is no less accurate than its baseline, but may be sure of its guesses.
	if i := lossIndex(t); i > 0 && b.Loss > 0 {
		r := scorecard.Result{Metric: scorecard.CrossEntropy, Model: s.value(i),
			Baseline: float64(b.Loss) / 1e6, Weight: float64(b.RareGroups)}
		if r.WorseBy(scorecard.GateZScore) {
			return worseThan(name, figures[i].Title, r.Model, r.Baseline)
		}
	}
	return nil
}

// pooledResult returns the primary metric, which has the given key, beside the pooled baseline's.
func pooledResult(key string, s Score) scorecard.Result {
	b := s.Baseline
	r := scorecard.Result{Metric: key, Model: s.value(0), Baseline: float64(b.Metric) / 1e6,
		Weight: float64(b.Groups)}
	switch key {
	case "auc":
		r.Weight = float64(b.RareGroups) * (1 - float64(b.RareGroups)/float64(b.Groups))
	case "rmse":
		r.Evenness = s.value(1) / s.value(0)
	}
	return r
}

// belowBasketBaseline looks only at all cases together. A recommender that trails on one slice may
// still be the best that the nodes can serve.
func belowBasketBaseline(s Score) *reasons.Reason {
	all := scorecard.SliceLeads(s.Examples, s.Sums)[0]
	if all.Lead != scorecard.Behind {
		return nil
	}
	return worseThan(all.Baseline.Phrase(), s.Log.Figures[0].Title, s.value(0), s.value(0)-all.Gain)
}

func worseThan(baseline, metric string, own, base float64) *reasons.Reason {
	is, was := format.MetricPair(own, base)
	return reasons.New(reasons.WorseThanBaseline, baseline, metric, is, was)
}
