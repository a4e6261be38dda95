package tryout

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/nodesample"
	"choir.example/internal/eval/scorecard"
	"choir.example/model/task"
	"choir.example/simulate/dataset"
)

// needsRecord reports whether a comparison must use the scores that the node recorded as rows
// arrived. A release may have trained on all rows before it, so these cannot be scored again.
func needsRecord(s *nodesample.Sample) bool {
	rows := int64(len(s.Splits[nodesample.Test].Rows))
	switch {
	case s.Live.Headline == nil || s.Reserved:
		return false
	case rows == 0 || len(s.Splits[nodesample.Train].Rows) == 0:
		return true
	}
	recorded := s.Live.OverLocal
	hasInterval := recorded.Folds >= scorecard.MinGroups
	return rows+s.Unlisted < recorded.Rows && (hasInterval || !s.Live.Current)
}

// recordedTask has only the metrics of a card, with the compared one first.
type recordedTask struct {
	task.Task
	figures []task.Figure
}

func (t recordedTask) Figures() []task.Figure { return t.figures }

// concludeFromRecord is conclude for recorded scores. The local model is the node's own.
func (r *Result) concludeFromRecord(schema *schemas.Schema, live livequality.Record) {
	kind := schema.LabelColumn().Kind
	both := scorecard.CardFigures(kind)
	k := slices.IndexFunc(both[:], func(f task.Figure) bool { return f.Key == live.Headline.Metric })
	r.task = recordedTask{task.ByKind(kind), []task.Figure{both[k], both[1-k]}}
	compare := func(c scorecard.Card) (own, other Metrics, _ *Gain) {
		a, b := c.Summary(kind, k, scorecard.Confidence), c.Summary(kind, 1-k, scorecard.Confidence)
		of := func(x, y float64) Metrics {
			return Metrics{Figures: r.task.Figures(),
				Values: []int64{int64(math.Round(x * 1e6)), int64(math.Round(y * 1e6))}}
		}
		return of(a.Model, b.Model), of(a.Baseline, b.Baseline), a.Gain
	}
	r.Best = "as served" // the scores may come from several releases
	b := &Model{Name: r.Best, scorer: scorer{data: &dataset.Dataset{Schema: schema}},
		personalised: live.Shared != live.Served.Model}
	b.Federated, r.Baseline, r.GainOverBaseline = compare(live.Served)
	live.Served.Model = live.Shared
	b.Shared, _, _ = compare(live.Served)
	r.BestModel, r.Models, r.BestLocal = b, []*Model{b}, Metrics{Figures: r.task.Figures()}
	if live.OverLocal.Weight > 0 {
		_, r.BestLocal, r.Gain = compare(live.OverLocal)
		r.Release.Chosen, r.Release.Local = jobsModel, []LocalModel{{jobsModel, r.BestLocal}}
	}
	r.Release.Recorded, r.Release.localRows = true, live.OverLocal.Rows
	r.Metric, r.Rows.Test = both[k].Key, int(live.Served.Rows)
	r.setDecision(scorecard.Decision{Verdict: live.Headline.Verdict, Worse: live.Headline.Worse})
	r.Release.recordedBaseline = live.Headline.BaselineName
	localWins := r.Gain.ClearlyBelow() && r.BestLocal.Advantage(r.Baseline) > 0
	r.Outcome = r.outcome(r.AgainstBaseline == scorecard.Better)
	switch {
	case localWins:
		r.Outcome = federationWorse // even while the daily test against the baseline is undecided
	case r.AgainstBaseline == scorecard.NotBetter:
		r.Outcome = baselineWins // even without an interval for the local model
	}
}
