// Package baseline sends, sums and stores the comparison of a release with its baseline. Package
// scorecard makes that comparison within nodes. Devices, older nodes and public rows have a pooled
// baseline instead: the constant prediction, or popularity for a recommender. The baseline of a
// text label is the untuned model. Package releasegate holds a model that is clearly worse.
//
//	counts := counter.Scalars()                       // on each node
//	b := baseline.Measure(schema, &evaluation, sum)  // on the leader; stored with the release
//	metric, base, why := b.Compare(task, values, rows) // whenever the release is shown
package baseline

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/scorecard"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Metrics holds a baseline's metrics; see choirv1.BaselineMetrics. The zero value means that they
// are unknown.
type Metrics struct {
	Metric, Loss, Groups, RareGroups int64
	Scorecard                        Scorecard `json:",omitzero"`
}

// Scorecard is the stored form of choirv1.Scorecard. The zero value means that there is none.
type Scorecard struct {
	Metric, Verdict                                      string
	Model, Baseline, AveragePrecision, BaselinePrecision int64
	Strongest                                            uint32
	OffsetRemoved                                        bool
	Worse                                                bool `json:",omitempty"`
}

func scorecardOf(m *choirv1.Scorecard) Scorecard {
	return Scorecard{m.GetMetric(), m.GetVerdict(), m.GetModel(), m.GetBaseline(),
		m.GetAveragePrecision(), m.GetBaselinePrecision(), m.GetStrongest(), m.GetOffsetRemoved(),
		m.GetWorse()}
}

// Message returns nil for the zero value.
func (c Scorecard) Message() *choirv1.Scorecard {
	if c == (Scorecard{}) {
		return nil
	}
	return &choirv1.Scorecard{Metric: c.Metric, Verdict: c.Verdict, Model: c.Model,
		Baseline: c.Baseline, Strongest: c.Strongest, OffsetRemoved: c.OffsetRemoved,
		AveragePrecision: c.AveragePrecision, BaselinePrecision: c.BaselinePrecision, Worse: c.Worse}
}

// MetricsOf converts a message, which may be nil.
func MetricsOf(m *choirv1.BaselineMetrics) Metrics {
	return Metrics{m.GetMetric(), m.GetLoss(), m.GetGroups(), m.GetRareGroups(),
		scorecardOf(m.GetScorecard())}
}

// Message is the inverse of MetricsOf.
func (b Metrics) Message() *choirv1.BaselineMetrics {
	if b == (Metrics{}) {
		return nil
	}
	return &choirv1.BaselineMetrics{Metric: b.Metric, Loss: b.Loss, Groups: b.Groups,
		RareGroups: b.RareGroups, Scorecard: b.Scorecard.Message()}
}

// Measure returns the baseline's metrics on the rows of an evaluation. `scalars` is the sum of the
// nodes' counts (see Counter), or nil if they sent none. The metrics are unknown if the schema
// needs counts, and these do not cover the same rows as the evaluation.
func Measure(s *schemas.Schema, e *model.Evaluation, scalars []int64) Metrics {
	if s == nil || e.Examples == 0 || len(scalars) != Len(s) {
		return Metrics{}
	}
	b, c := Metrics{Groups: e.Examples}, countsIn(s, scalars)
	if len(scalars) > 0 {
		if c.header[atRows] != e.Examples || c.header[atGroups] == 0 {
			return Metrics{}
		}
		b.Groups = min(c.header[atGroups], e.Examples)
	}
	// The baseline also misses the rows whose class or item is not listed.
	listed := min(total(c.labels), e.Examples)
	switch kind := s.LabelColumn().Kind; kind {
	case schemas.Boolean:
		b.setFrequencies([]int64{total(e.Negatives), total(e.Positives)}, c.classGroups)
		b.Metric = 500_000 // a constant score ranks no pair of rows
	case schemas.Category:
		b.setFrequencies(c.labels, c.classGroups)
		b.Metric = b.Metric * listed / e.Examples
	case schemas.ID:
		b.Metric = max(ndcg(c.ranks, e.Examples), pooledPopularity(c.labels)*listed/e.Examples)
	case schemas.Text:
		b.Metric = c.untunedLoss()
	default:
		regression := task.ByKind(kind).(interface{ LabelDeviation(*model.Evaluation) int64 })
		b.Metric = regression.LabelDeviation(e)
	}
	if b.Metric == task.Unknown {
		return Metrics{}
	}
	return b
}

// setFrequencies sets the metrics of predicting the class frequencies. The arguments hold the rows
// and the groups of each class. `groups` is empty if the schema has no group column.
func (b *Metrics) setFrequencies(rows, groups []int64) {
	constant := eval.Baseline{Rows: float64(total(rows))}
	for _, n := range rows {
		constant.Counts = append(constant.Counts, float64(n))
	}
	chance := constant.Chance()
	b.Metric, b.Loss = millionths(chance.Accuracy), millionths(chance.Loss)
	if len(groups) == 0 {
		groups = rows
	}
	b.RareGroups = min(scorecard.RareGroups(rows, groups), b.Groups)
}

// ndcg returns the NDCG@10 in millionths, given how many of the rows had each of the top ranks.
func ndcg(ranks []int64, rows int64) int64 {
	if rows == 0 || total(ranks) > rows {
		return 0
	}
	return task.Values(task.ByKind(schemas.ID), &model.Evaluation{Examples: rows, Sums: ranks})[0]
}

// pooledPopularity returns the NDCG@10 of ranking items by how often they are the label of all
// other evaluated rows (leave-one-out). A tie gets the worst of its ranks. Unlike the popularity at
// each node, this ranking also works if nodes have very few rows.
func pooledPopularity(labels []int64) int64 {
	counts, ranks := slices.Clone(labels), make([]int64, topRanks)
	slices.Sort(counts)
	slices.Reverse(counts)
	for _, n := range counts[:min(len(counts), topRanks)] {
		// Without the row itself, the item has n-1 rows. Count the items with at least as many.
		rank := slices.IndexFunc(counts, func(other int64) bool { return other < n-1 })
		if rank < 0 {
			rank = len(counts)
		}
		if rank <= topRanks {
			ranks[rank-1] += n
		}
	}
	return ndcg(ranks, total(labels))
}

func total(counts []int64) (sum int64) {
	for _, n := range counts {
		sum += n
	}
	return sum
}

func millionths(x float64) int64 { return int64(math.Round(x * 1e6)) }
