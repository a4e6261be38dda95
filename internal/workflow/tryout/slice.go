package tryout

import (
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/eval"
	"choir.example/internal/eval/scorecard"
	"choir.example/model/task"
	"choir.example/simulate/dataset"
)

// Slice compares the basket recommender's NDCG@10 on one part of the test baskets.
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
	Baseline   string  `json:"baseline"`  // the better of popularity and buy-again
	// Gain is the smaller of the gains over the baseline and over the local models. The
	// confidence intervals hold for all slices together, because any slice can decide the verdict.
	Gain             *Gain `json:"gain,omitempty"`
	GainOverBaseline *Gain `json:"gain_over_trivial,omitempty"`
	GainOverLocal    *Gain `json:"gain_over_alone,omitempty"`

	// score returns a basket's NDCG, and whether the basket is in the slice.
	score  func(basket.Outcome) (float64, bool)
	useful bool // the federated or the local models clearly beat the baseline
	// baseline and bestLocal convert the outcomes of local models to those that the gains refer to.
	baseline, bestLocal func([]basket.Outcome) []basket.Outcome
	rival               string // the name of bestLocal
}

const newItems, receiptRest = "new_items", "receipts"

// These constants name what a node can use without a federation.
const localTraining, popularity, buyAgain = "local training", "popularity", "buy-again"

func basketSlices() []*Slice {
	return []*Slice{
		{Name: "whole_baskets", Title: "whole baskets",
			score: func(o basket.Outcome) (float64, bool) { return o.Served, true }},
		{Name: newItems, Title: "items new to the customer",
			score: func(o basket.Outcome) (float64, bool) { return o.ServedNew, o.HasNew }},
		{Name: "short_history", Title: "customers with a short history",
			score: func(o basket.Outcome) (float64, bool) { return o.Served, o.Short }},
	}
}

// compareBaskets records a trial's metrics and gains, and sets the outcome. Outside r.Slices, gains
// are those on whole baskets.
func (r *Result) compareBaskets(t *basketTrial) {
	r.Slices = basketSlices()
	if schemas.HasReceipts(t.Schema) { // without histories, all slices are the same
		r.Slices = []*Slice{{Name: receiptRest, Title: "the rest of a receipt",
			score: r.Slices[0].score}}
	}
	for _, s := range r.Slices {
		s.compare(t, 1-(1-scorecard.Confidence)/float64(len(r.Slices)))
	}
	whole, alone := r.Slices[0], slices.Concat(t.alone...)
	m := &Model{Name: t.name, Rounds: basket.Rounds, ReleasedRound: basket.Rounds, Job: t.job,
		Federated: basketMetrics(t.served...), Shared: basketMetrics(t.shared...),
		Local: basketMetrics(alone), Pooled: basketMetrics(t.central),
		Validation: basketMetrics(t.validation...), personalised: t.job.Personalises(),
		candidate: candidate{yaml: basketsYAML}, scorer: scorer{data: &dataset.Dataset{Schema: t.Schema}}}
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
		gain := whole.gain(t.served[i], best, scorecard.Confidence)
		m.Nodes = append(m.Nodes, Node{Name: n.name, Rows: t.countRows(n.trainVal),
			TestRows: t.countRows(n.testRecords), Federated: basketMetrics(t.served[i]),
			Local: basketMetrics(t.alone[i]), BestLocal: basketMetrics(best),
			BestLocalModel: localModel, Gain: gain, Improves: gain.Value > 0})
	}
	r.Models, r.BestModel, r.Best, r.task = []*Model{m}, m, m.Name, task.ByKind(basket.Kind)
	r.Metric, r.Gain, r.GainOverBaseline = r.task.Figures()[0].Key, whole.Gain, whole.GainOverBaseline
	r.Baseline = basketMetrics(whole.baseline(alone))
	r.BestLocal = basketMetrics(whole.bestLocal(alone))
	r.Outcome = r.basketOutcome()
}

func basketMetrics(perNode ...[]basket.Outcome) Metrics {
	return scorecard.Combine(task.ByKind(basket.Kind),
		scorecard.Scores{Sums: basket.Sum(slices.Concat(perNode...))})
}

// compare takes the baselines from the local outcomes, so that they owe nothing to the federation.
func (s *Slice) compare(t *basketTrial, level float64) {
	served, alone := slices.Concat(t.served...), slices.Concat(t.alone...)
	s.Baskets, s.Federated, s.Local = len(s.of(served)), s.ndcg(served), s.ndcg(alone)
	s.Shared, s.Pooled = s.ndcg(slices.Concat(t.shared...)), s.ndcg(t.central)
	s.Baseline, s.baseline = popularity, servingPopular
	s.Popularity = s.ndcg(s.baseline(alone))
	ownItems := servingBuyAgain
	if s.Name != newItems && s.Name != receiptRest {
		s.BuyAgain = s.ndcg(ownItems(alone))
	}
	if s.BuyAgain.Primary() > s.Popularity.Primary() {
		s.Baseline, s.baseline = buyAgain, ownItems
	}
	baseline := s.baseline(alone)
	s.rival, s.bestLocal = localTraining, slices.Clone
	if s.ndcg(baseline).Primary() > s.Local.Primary() {
		s.rival, s.bestLocal = s.Baseline, s.baseline
	}
	s.Gain = s.gain(served, s.bestLocal(alone), level)
	s.GainOverBaseline, s.GainOverLocal = s.gain(served, baseline, level), s.gain(served, alone, level)
	s.useful = s.beatsBaseline() || s.gain(alone, baseline, level).ClearlyAbove()
}

func servingPopular(outcomes []basket.Outcome) []basket.Outcome {
	popular, _ := basket.Baselines(outcomes)
	return popular
}

func servingBuyAgain(outcomes []basket.Outcome) []basket.Outcome {
	_, again := basket.Baselines(outcomes)
	return again
}

// of returns the outcomes of the slice's baskets, with the slice's score as Served.
func (s *Slice) of(outcomes []basket.Outcome) (some []basket.Outcome) {
	for _, o := range outcomes {
		if score, ok := s.score(o); ok {
			some = append(some, basket.Outcome{Customer: o.Customer, Served: score})
		}
	}
	return some
}

func (s *Slice) ndcg(outcomes []basket.Outcome) Metrics {
	f := basketMetrics(s.of(outcomes))
	f.Values = f.Values[:min(len(f.Values), 1)]
	return f
}

// gain compares two models on the same baskets, with a confidence interval at the given level that
// is clustered by customer. It returns nil if the slice has none of the baskets.
func (s *Slice) gain(with, without []basket.Outcome, level float64) *Gain {
	own, others := s.of(with), s.of(without)
	if own == nil {
		return nil
	}
	var a, b []eval.RowScore
	for i := range own {
		a = append(a, eval.RowScore{Value: own[i].Served, Weight: 1})
		b = append(b, eval.RowScore{Value: others[i].Served, Weight: 1})
	}
	g := &Gain{Value: basketMetrics(own).Advantage(basketMetrics(others))}
	customers := series.DenseIDs(len(own), func(i int) float64 { return own[i].Customer })
	interval := eval.ClusteredInterval{Confidence: level, MinClusters: scorecard.MinGroups}
	if margin, ok := interval.Margin(a, b, customers); ok && slices.Max(customers)+1 >= scorecard.MinGroups {
		g.SetMargin(margin)
	}
	return g
}
