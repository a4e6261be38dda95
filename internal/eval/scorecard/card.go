package scorecard

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Pair holds one number for each of CardFigures.
type Pair [2]float64

// CardFigures returns the two metrics of a Card. The first is the task's primary metric.
func CardFigures(kind schemas.Kind) [2]task.Figure {
	all := task.ByKind(kind).Figures()
	if kind == schemas.Category {
		return [2]task.Figure{all[0], all[len(all)-1]} // see CrossEntropy
	}
	return [2]task.Figure(all)
}

// Card compares a model with the baselines on the same rows. Cards of different nodes, days and
// releases can be added. The zero value has no rows.
type Card struct {
	Rows   int64   `json:"rows"`
	Weight float64 `json:"weight"`
	Folds  int64   `json:"folds"` // number of independent parts behind the variances
	// Model and Baselines hold metrics within nodes, times Weight. An RMSE is squared first.
	Model     Pair   `json:"model"`
	Baselines []Pair `json:"baselines"` // indexed by Baseline
	// Variances holds the variance of the difference between Model and each of Baselines.
	Variances []Pair `json:"variances"`
}

// WithWeight returns a card with the same metrics and another weight, unless it has no metrics.
func (c Card) WithWeight(weight float64) Card {
	if c.Weight == 0 {
		return c
	}
	return Card{}.plus(c, weight/c.Weight)
}

// Plus returns the card for the rows of both cards. It has the baselines that both have.
func (c Card) Plus(o Card) Card { return c.plus(o, 1) }

func (c Card) plus(o Card, factor float64) Card {
	c.Rows += o.Rows
	if o.Weight == 0 {
		return c
	}
	if c.Weight == 0 {
		c.Baselines, c.Variances = make([]Pair, len(o.Baselines)), make([]Pair, len(o.Variances))
	}
	return Card{c.Rows, c.Weight + factor*o.Weight, c.Folds + o.Folds, c.Model.plus(o.Model, factor),
		plusEach(c.Baselines, o.Baselines, factor), plusEach(c.Variances, o.Variances, factor*factor)}
}

func (p Pair) plus(o Pair, factor float64) Pair {
	return Pair{p[0] + factor*o[0], p[1] + factor*o[1]}
}

func plusEach(a, b []Pair, factor float64) []Pair {
	sum := slices.Clone(a[:min(len(a), len(b))])
	for i := range sum {
		sum[i] = sum[i].plus(b[i], factor)
	}
	return sum
}

// Summary is a model's result in one metric, beside the strongest baseline on the same rows.
type Summary struct {
	Metric          task.Figure
	Model, Baseline float64
	Strongest       Baseline
	Gain            *Gain // nil if the metric is unknown; without an interval if variances are
}

// Summary returns the result in element `metric` of CardFigures, at the given confidence level.
func (c Card) Summary(kind schemas.Kind, metric int, confidence float64) Summary {
	f := CardFigures(kind)[metric]
	s := Summary{Metric: f}
	if c.Weight == 0 || len(c.Baselines) == 0 {
		return s
	}
	for b, sums := range c.Baselines {
		if lead(f, sums[metric], c.Baselines[s.Strongest][metric]) >= 0 {
			s.Strongest = Baseline(b)
		}
	}
	s.Model, s.Baseline = c.Model[metric]/c.Weight, c.Baselines[s.Strongest][metric]/c.Weight
	slope := 1.0
	if aggregateOf(f) == eval.RootMean && s.Model+s.Baseline > 0 {
		s.Model, s.Baseline = math.Sqrt(s.Model), math.Sqrt(s.Baseline)
		slope = 1 / (s.Model + s.Baseline) // a − b = (a² − b²) / (a + b)
	}
	s.Gain = &Gain{Value: Round(lead(f, s.Model, s.Baseline))}
	if c.Folds >= MinGroups && len(c.Variances) == len(c.Baselines) {
		stdErr := slope * math.Sqrt(c.Variances[s.Strongest][metric]) / c.Weight
		s.Gain.SetMargin(stdErr * eval.StudentCritical(confidence, float64(c.Folds-1)))
	}
	return s
}

// Message returns the comparison of a card of validation rows that has metrics. See HasRareClasses
// for `rareClasses`.
func (c Card) Message(kind schemas.Kind, rareClasses bool, size Size) *choirv1.Scorecard {
	m, lead := c.compare(kind, rareClasses, ValidationConfidence)
	m.Verdict = string(Decide(size, lead).Verdict)
	return m
}

// compare returns a message without a verdict, and the lead according to the card's variances.
func (c Card) compare(
	kind schemas.Kind, rareClasses bool, confidence float64,
) (*choirv1.Scorecard, Lead) {
	s, second := c.Summary(kind, 0, confidence), c.Summary(kind, 1, confidence)
	if rareClasses {
		s = second
	}
	m := &choirv1.Scorecard{Metric: s.Metric.Key, Model: millionths(s.Model),
		Baseline: millionths(s.Baseline), Strongest: uint32(s.Strongest)}
	if second.Metric.Key == AveragePrecision && IsRare(second.Baseline) {
		m.AveragePrecision, m.BaselinePrecision = millionths(second.Model), millionths(second.Baseline)
	}
	return m, s.Gain.Lead()
}

func millionths(x float64) int64 { return int64(math.Round(min(x, 1e12) * 1e6)) }
