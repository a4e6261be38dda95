package tryout

import (
	"encoding/json"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/simulate/dataset"
)

// Slice compares the basket recommender's NDCG@10 on one part of the test baskets or events.
type Slice struct {
	Name       string  `json:"name"`
	Title      string  `json:"-"`
	Baskets    int     `json:"baskets"`
	Federated  Metrics `json:"federated"`
	Shared     Metrics `json:"shared"`
	Local      Metrics `json:"alone"`
	Pooled     Metrics `json:"pooled"`
	Popularity Metrics `json:"popularity"`
	BuyAgain   Metrics `json:"buy_again"` // empty for new items
	Baseline   string  `json:"baseline"`  // the better of the two baselines
	// Gain is the smaller of the gains over the baseline and over the local models. The
	// confidence intervals hold for all slices together, because any slice can decide the verdict.
	Gain             *Gain `json:"gain,omitempty"`
	GainOverBaseline *Gain `json:"gain_over_trivial,omitempty"`
	GainOverLocal    *Gain `json:"gain_over_alone,omitempty"`

	events bool // the cases are events, and BuyAgain holds the baseline "recently viewed"
	// against is the comparison with the baseline that the verdict rests on. It comes from the totals
	// that a release would have, and not from the interval of GainOverBaseline.
	against scorecard.SliceLead
	// baseline and bestLocal convert the outcomes of local models to those that the gains refer to.
	baseline, bestLocal func([]basket.Outcome) []basket.Outcome
	rival               string // the name of bestLocal
}

// MarshalJSON gives an event log's slice the keys "events" and "recently_viewed".
func (s Slice) MarshalJSON() ([]byte, error) {
	type plain Slice
	if !s.events {
		return json.Marshal(plain(s))
	}
	return json.Marshal(struct {
		plain
		Baskets        any     `json:"baskets,omitempty"`
		BuyAgain       any     `json:"buy_again,omitempty"`
		Events         int     `json:"events"`
		RecentlyViewed Metrics `json:"recently_viewed"`
	}{plain: plain(s), Events: s.Baskets, RecentlyViewed: s.BuyAgain})
}

const localTraining = "local training"

// Log has the words for the result of a schema with baskets.
func (r *Result) Log() *scorecard.Log { return scorecard.LogOf(r.BestModel.data.Schema) }

// HasEvents reports whether the rows are an event log.
func (r *Result) HasEvents() bool { return r.Log() == scorecard.EventLog }

// compareBaskets records a trial's metrics and gains, and sets the outcome. Outside r.Slices, gains
// are those on the first slice.
func (r *Result) compareBaskets(t *basketTrial) {
	log := scorecard.LogOf(t.Schema)
	parts := scorecard.ShownSlices(t.Schema, slices.Concat(t.served...))
	leads := scorecard.LeadsOf(slices.Concat(t.served...))
	for _, part := range parts {
		s := t.compareOn(part, scorecard.JointConfidence(parts))
		s.against = leads.Of(part.Key)
		r.Slices = append(r.Slices, s)
	}
	whole, alone := r.Slices[0], slices.Concat(t.alone...)
	m := &Model{Name: t.name, Rounds: basket.Rounds, ReleasedRound: basket.Rounds, Job: t.job,
		Federated: scorecard.CombineBaskets(t.served...), Shared: scorecard.CombineBaskets(t.shared...),
		Local: scorecard.CombineBaskets(alone), Pooled: scorecard.CombineBaskets(t.central),
		Validation:   scorecard.CombineBaskets(t.validation...),
		personalised: t.job.Personalises() && !r.OneShop,
		candidate:    candidate{yaml: basketsYAML},
		scorer:       scorer{data: &dataset.Dataset{Schema: t.Schema}}}
	if log == scorecard.EventLog {
		m.candidate.yaml = eventsYAML
	}
	localModel := m.Name
	if whole.rival != localTraining {
		localModel = baselineName
	}
	for i, n := range t.nodes {
		if len(t.served[i]) == 0 {
			r.Split.SkippedNodes = append(r.Split.SkippedNodes, n.name)
			continue
		}
		best := whole.bestLocal(t.alone[i])
		gain := parts[0].Compare(t.served[i], best, scorecard.Confidence)
		m.Nodes = append(m.Nodes, Node{Name: n.name, Rows: t.countRows(n.trainVal),
			TestRows: t.countRows(n.testRecords), Federated: scorecard.CombineBaskets(t.served[i]),
			Local: scorecard.CombineBaskets(t.alone[i]), BestLocal: scorecard.CombineBaskets(best),
			BestLocalModel: localModel, Gain: gain, Improves: gain.Value > 0})
	}
	r.Models, r.BestModel, r.Best, r.task = []*Model{m}, m, m.Name, log.Task()
	r.Metric, r.Gain, r.GainOverBaseline = r.task.Figures()[0].Key, whole.Gain, whole.GainOverBaseline
	r.Baseline = scorecard.CombineBaskets(whole.baseline(alone))
	r.BestLocal = scorecard.CombineBaskets(whole.bestLocal(alone))
	r.setDecision(leads.Decide())
	if r.AgainstBaseline == scorecard.TooFewRows {
		r.shortage = leads.Reason(log.Unit)
	}
	r.Outcome = r.basketOutcome(scorecard.LeadsOf(alone).Decide().Verdict == scorecard.Better)
}

// compareOn takes the baselines from the local outcomes, which owe nothing to the federation.
func (t *basketTrial) compareOn(part scorecard.Slice, level float64) *Slice {
	served, alone := slices.Concat(t.served...), slices.Concat(t.alone...)
	strongest := part.Strongest(alone)
	s := &Slice{Name: part.Key, Title: part.Title, Baskets: len(part.Of(served)),
		Federated: part.NDCG(served), Shared: part.NDCG(slices.Concat(t.shared...)),
		Local: part.NDCG(alone), Pooled: part.NDCG(t.central),
		Popularity: part.NDCG(scorecard.Popularity.Of(alone)),
		Baseline:   strongest.Name, baseline: strongest.Of,
		events: t.Schema.Problem() == schemas.Events}
	if own := scorecard.LogOf(t.Schema).Own; slices.Contains(part.Baselines, own) {
		s.BuyAgain = part.NDCG(own.Of(alone))
	}
	baseline := s.baseline(alone)
	s.rival, s.bestLocal = localTraining, slices.Clone
	if part.NDCG(baseline).Primary() > s.Local.Primary() {
		s.rival, s.bestLocal = s.Baseline, s.baseline
	}
	s.Gain = part.Compare(served, s.bestLocal(alone), level)
	s.GainOverBaseline = part.Compare(served, baseline, level)
	s.GainOverLocal = part.Compare(served, alone, level)
	return s
}
