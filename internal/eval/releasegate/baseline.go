package releasegate

import (
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/model/task"
)

// belowBaseline returns a reason if a model is clearly worse than its baseline, and otherwise nil.
func belowBaseline(t task.Task, s Score) *reasons.Reason {
	if s.Mixed {
		return nil
	}
	if s.Log != nil {
		return belowBasketBaseline(s)
	}
	own, base, why := s.Baseline.Compare(t, s.Values, s.Examples)
	if !why.Is(reasons.BelowBaseline) {
		return nil
	}
	name := s.Baseline.Name(t.Figures()[0].Key)
	if s.IsEstimate {
		return trailsWithinNodes(name, task.Figure{Title: own.Title, Lower: own.Lower}, own.Millionths,
			base.Millionths)
	}
	return worseThan(name, own.Title, float64(own.Millionths)/1e6, float64(base.Millionths)/1e6)
}

// belowBasketBaseline names the first slice on which a recommender is clearly behind.
func belowBasketBaseline(s Score) *reasons.Reason {
	leads := scorecard.SliceLeads(s.Examples, s.Sums)
	if !leads.Decide().Worse {
		return nil
	}
	behind := leads.First(scorecard.Behind)
	metric := s.Log.Figures[0].Title
	if leads[0].Lead != scorecard.Behind {
		metric += " on " + behind.Slice.Phrase
	}
	return worseThan(behind.Baseline.Phrase(), metric, behind.Served, behind.Served-behind.Gain)
}

func worseThan(baseline, metric string, own, base float64) *reasons.Reason {
	is, was := format.MetricPair(own, base)
	return reasons.New(reasons.WorseThanBaseline, baseline, metric, is, was)
}
