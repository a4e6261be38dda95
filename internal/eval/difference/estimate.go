package difference

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/gate"
	"choir.example/internal/eval/review"
	"choir.example/internal/eval/scorecard"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// validationPerWeight is the usual number of validation rows for each training row.
const validationPerWeight = .25

// Round holds what the leader knows of a round.
type Round struct {
	Stats    *schemas.Statistics // the first model's
	Window   review.Window       // the rows that the nodes have evaluated
	Reviewed []uint32            // the indexes of the models that were compared row by row
	// MinNodes is the smallest number of nodes whose results may be published.
	MinNodes int64
}

// Estimate returns an estimate for each model from the sum of the nodes' integers. The result is
// nil if too few nodes have validation rows.
func (l Layout) Estimate(numbers []int64, round Round) (all []*choirv1.Estimate) {
	s := l.decode(numbers)
	minNodes := float64(max(round.MinNodes, 1))
	if s.nodes < minNodes || s.weight < s.nodes {
		return nil
	}
	rows := s.weight * validationPerWeight
	if !round.Window.All() {
		rows *= float64(round.Window.Newest) / review.WholePPM
	}
	e := estimator{sums: s, kind: kindOf(round.Stats), shares: round.Stats.LabelShares(),
		rows: max(rows, s.nodes, 2)}
	e.setLevel(round.Stats)
	for i := range s.models {
		all = append(all, e.model(i))
	}
	for k, i := range round.Reviewed {
		all[i].Baseline = e.baseline(e.errors(int(i)), s.reviews[k]).Message()
		if r := s.reviews[k]; r.voters >= minNodes {
			all[i].Comparison = e.comparison(r)
		}
	}
	return all
}

// estimator adds rough levels and row counts to summed differences.
type estimator struct {
	*sums
	kind   schemas.Kind
	shares []float64 // of the classes; nil if unknown
	rows   float64
	// first and constant are the errors of the first model and of the constant prediction.
	first, constant Errors
}

// setLevel estimates the errors from which all others differ.
func (e *estimator) setLevel(stats *schemas.Statistics) {
	lead := Errors{}.plus(e.models[0].excess, 1/e.weight)
	e.first = e.nominal(stats).plus(lead, 1)
	if len(e.reviews) > 0 {
		// The nominal errors may be wrong by more than a good model's whole error.
		level := Errors{}.plus(e.level, 1/e.weight)
		best := Errors{}
		for _, m := range e.models[1:] {
			best.Metric = min(best.Metric, m.excess.Metric/e.weight)
			best.Loss = min(best.Loss, m.excess.Loss/e.weight)
		}
		e.first.Loss = fit(e.first.Loss, level.Loss, best.Loss)
		if e.kind != schemas.Boolean {
			e.first.Metric = fit(e.first.Metric, level.Metric, best.Metric)
		}
	}
	e.constant = e.first.plus(lead, -1)
}

// fit moves an error into the range that its rough level allows. It leaves room for the best model,
// whose error is higher by `best`, which is at most 0.
func fit(x, level, best float64) float64 {
	const slack = 1.25
	return max(min(max(x, level/slack), level*slack), -best*slack)
}

// nominal returns the errors that the job's statistics imply for a constant prediction.
func (e *estimator) nominal(stats *schemas.Statistics) Errors {
	switch {
	case e.kind == schemas.Numeric:
		return Errors{1, 1}
	case e.shares == nil:
		classes := float64(max(stats.Schema().Classes(), 2))
		return Errors{1 - 1/classes, math.Log(classes)}
	case e.kind == schemas.Category:
		return Errors{1 - slices.Max(e.shares), crossEntropy(e.shares, e.shares)}
	}
	return Errors{chanceAUC, crossEntropy(e.shares, e.shares)}
}

func (e *estimator) errors(model int) Errors {
	if model == 0 {
		return e.first
	}
	return e.first.plus(e.models[model].excess, 1/e.weight)
}

// rareRows returns the number of rows outside the most frequent class.
func (e *estimator) rareRows() int64 {
	switch {
	case e.kind == schemas.Numeric:
		return 0
	case e.shares == nil:
		return int64(math.Ceil(e.rows * min(max(e.constant.Metric, 0), 1)))
	}
	return int64(math.Ceil(e.rows * (1 - slices.Max(e.shares))))
}

// metric converts an error to the task's primary metric, in millionths. An RMSE is a fraction of
// the label's standard deviation.
func (e *estimator) metric(errors Errors) int64 {
	switch {
	case e.kind == schemas.Numeric:
		// In a training round, the rough level can be negative.
		return millionths(math.Copysign(math.Sqrt(math.Abs(errors.Metric)), errors.Metric))
	case e.kind == schemas.Boolean && e.rareRows() == 0:
		return task.Unknown
	}
	return millionths(1 - errors.Metric)
}

func (e *estimator) model(i int) *choirv1.Estimate {
	m := e.models[i]
	errors := e.errors(i)
	nodes := min(max(e.nodes-m.skipped, 0), e.nodes)
	out := &choirv1.Estimate{Nodes: uint64(nodes), Rows: int64(e.rows * nodes / e.nodes),
		Metric: e.metric(errors), Loss: millionths(errors.Loss),
		LossGain:    millionths(e.constant.Loss - errors.Loss),
		DistancePpm: gate.DistanceOfMeans(m.deviation/e.weight, m.spread/e.weight)}
	if e.kind == schemas.Boolean {
		out.RareRows = min(e.rareRows(), out.Rows)
	}
	return out
}

// baseline compares a model that has the given errors with the nodes' baselines.
func (e *estimator) baseline(errors Errors, r reviewSums) baseline.Metrics {
	own := scorecard.Pair{1 - errors.Metric, errors.Loss}
	if e.kind == schemas.Numeric {
		own[0] = errors.Metric
	}
	var base, variance scorecard.Pair
	for k := range own {
		lead := r.lead[k] / e.weight
		base[k] = max(own[k]-lead, 0)
		own[k] = base[k] + lead
		variance[k] = max(r.leadVariance[k], 0) / e.weight / e.weight
	}
	card := scorecard.Card{Weight: 1, Folds: scorecard.MaskedFolds * int64(e.nodes), Model: own,
		Baselines: []scorecard.Pair{base}, Variances: []scorecard.Pair{variance}}
	b := baseline.Metrics{Metric: e.metric(e.constant), Groups: int64(e.rows),
		RareGroups: e.rareRows()}
	if e.kind != schemas.Numeric {
		b.Loss = millionths(e.constant.Loss)
	}
	rareClasses := scorecard.HasRareClasses(e.kind, e.shares)
	if e.kind == schemas.Category && e.shares == nil {
		rareClasses = e.constant.Metric < .5
	}
	return b.Scored(card, e.kind, b.Groups, rareClasses)
}

// comparison returns moments with the same t statistic as the nodes' mean gain over the served
// model.
func (e *estimator) comparison(r reviewSums) *choirv1.ModelReview {
	const maxT = 1e4
	t := 0.0
	if r.gain != 0 {
		t = min(max(r.gain/math.Sqrt(max(r.gainVariance, 0)), -maxT), maxT)
	}
	n := math.Floor(e.rows)
	voters := min(r.voters, e.nodes)
	return &choirv1.ModelReview{Nodes: uint32(voters),
		WorseNodes: uint32(min(max(r.worse, 0), voters)),
		Gain: &choirv1.Moments{Count: int64(n), Sum: int64(t * math.Sqrt(n) * eval.Grid),
			Squares: int64(math.Ceil((n - 1 + t*t) * eval.Grid))}}
}

func millionths(x float64) int64 {
	return int64(math.Round(min(max(x, -maxValue), maxValue) * million))
}
