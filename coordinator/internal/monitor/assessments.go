package monitor

import (
	"hash/maphash"
	"math"
	"slices"
	"sync"

	"choir.example/internal/eval/livequality"
	choirv1 "choir.example/proto/choir/v1"
)

// Assessments caches the result of analysing each model's live metrics (see livequality.Assess).
// This analysis is the most expensive part of the overview that choir status shows. Its result
// rarely changes, because a node reports a new metric at most once a day. The cache is safe for
// concurrent use.
type Assessments struct {
	seed    maphash.Seed
	byModel sync.Map // maps a model name to its cachedAssessment
}

type cachedAssessment struct {
	inputs uint64 // hash of the assessment's inputs
	livequality.Assessment
}

// NewAssessments returns an empty cache.
func NewAssessments() *Assessments { return &Assessments{seed: maphash.MakeSeed()} }

// of returns the assessment of a model's live metrics (see livequality.Assess). It reuses the
// cached result if the inputs have not changed. Callers share the result and must not modify it.
func (c *Assessments) of(
	model string, metric *choirv1.Figure, rareClasses bool, today uint32,
	nodes []livequality.NodeReport,
) livequality.Assessment {
	var h maphash.Hash
	h.SetSeed(c.seed)
	maphash.WriteComparable(&h, [...]any{metric.Key, rareClasses, today})
	for _, n := range nodes {
		var figures struct {
			days, rows, weights, values [livequality.MaxPoints]uint32
		}
		copy(figures.days[:], n.Condition.Days)
		copy(figures.rows[:], n.Condition.Rows)
		copy(figures.weights[:], n.Condition.Weights)
		for i, value := range n.Condition.Values {
			figures.values[i] = math.Float32bits(value)
		}
		maphash.WriteComparable(&h, [...]string{n.Node, n.Condition.Metric})
		maphash.WriteComparable(&h, figures)
		maphash.WriteComparable(&h, n.Since)
		maphash.WriteComparable(&h, n.Condition.Events)
		baselines := slices.Concat(n.Condition.Popularity, n.Condition.BuyAgain)
		for _, card := range n.Condition.Cards {
			maphash.WriteComparable(&h, card.Day)
			maphash.WriteComparable(&h, card.OffsetRemoved)
			baselines = append(append(baselines, card.First...), card.Second...)
		}
		for _, value := range baselines {
			maphash.WriteComparable(&h, value)
		}
	}
	last, _ := c.byModel.Load(model)
	if last, ok := last.(cachedAssessment); ok && last.inputs == h.Sum64() {
		return last.Assessment
	}
	found := livequality.Assess(metric, rareClasses, today, nodes)
	c.byModel.Store(model, cachedAssessment{h.Sum64(), found})
	return found
}
