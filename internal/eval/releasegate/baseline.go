package releasegate

import (
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/model/task"
)

// belowBaseline returns a reason if a model is clearly worse than its baseline, and otherwise nil.
func (e Evidence) belowBaseline() *reasons.Reason {
	s := e.own()
	if e.IsMixed {
		return nil
	}
	if e.Log != nil {
		return belowBasketBaseline(e.Log, s)
	}
	own, base, why := s.Baseline.Compare(e.Task, s.Values, s.Rows)
	if !why.Is(reasons.BelowBaseline) {
		return nil
	}
	name := s.Baseline.Name(e.Task.Figures()[0].Key)
	if s.IsEstimate {
		return e.trailsWithinNodes(name, task.Figure{Title: own.Title, Lower: own.Lower}, own.Millionths,
			base.Millionths)
	}
	return worseThan(name, own.Title, float64(own.Millionths)/1e6, float64(base.Millionths)/1e6)
}

// belowBasketBaseline names the first slice on which a recommender is clearly behind.
func belowBasketBaseline(log *scorecard.Log, s Score) *reasons.Reason {
	leads := scorecard.SliceLeads(s.Rows, s.Sums.Sums)
	if !leads.Decide().Worse {
		return nil
	}
	behind := leads.First(scorecard.Behind)
	metric := log.Figures[0].Title
	if leads[0].Lead != scorecard.Behind {
		metric += " on " + behind.Slice.Phrase
	}
	return worseThan(behind.Baseline.Phrase(), metric, behind.Served, behind.Served-behind.Gain)
}

func worseThan(baseline, metric string, own, base float64) *reasons.Reason {
	is, was := format.MetricPair(own, base)
	return reasons.New(reasons.WorseThanBaseline, baseline, metric, is, was)
}
