package baseline

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/internal/eval/scorecard"
)

// cardSums holds one model's card as it is sent and summed. proto/wire.md has the format.
type cardSums struct {
	scorecard.Card
	rows, folds float64
	// nodes counts the cards with metrics, and offsets those without the node's mean error.
	nodes, offsets float64
}

const radix = review.MaxDigit + 1

// each visits the numbers that a verdict needs, in order. Each has the given number of digits, of
// which `fraction` follow the point. They hold any metric that fits into millionths, in any unit.
func (c *cardSums) each(s *schemas.Schema, visit func(x *float64, digits, fraction int)) {
	if c.Baselines == nil {
		n := scorecard.BaselinesOf(scorecard.IsSeries(s))
		c.Baselines, c.Variances = make([]scorecard.Pair, n), make([]scorecard.Pair, n)
	}
	for _, count := range []*float64{&c.rows, &c.folds, &c.nodes, &c.offsets, &c.Weight} {
		visit(count, 1, 0)
	}
	metrics, digits := 1, 4
	switch s.LabelColumn().Kind {
	case schemas.Boolean, schemas.Category:
		metrics = 2
	case schemas.Numeric:
		digits = 7
	}
	for i := range metrics {
		visit(&c.Model[i], digits, 2)
		for b := range c.Baselines {
			visit(&c.Baselines[b][i], digits, 2)
			if i == 0 || s.LabelColumn().Kind == schemas.Category {
				visit(&c.Variances[b][i], 2*digits, 4)
			}
		}
	}
}

// CardScalars returns a node's card as integers that can be summed over nodes.
func CardScalars(s *schemas.Schema, card scorecard.Card, offsetRemoved bool) (all []int64) {
	unknown := func(p scorecard.Pair) bool { return math.IsNaN(p[0] + p[1]) }
	if slices.ContainsFunc(card.Baselines, unknown) { // an error is too large for millionths
		card = scorecard.Card{}
	}
	c := cardSums{Card: card, rows: float64(card.Rows), folds: float64(card.Folds),
		nodes: min(card.Weight, 1)}
	if offsetRemoved {
		c.offsets = c.nodes
	}
	c.each(s, func(x *float64, digits, fraction int) {
		rest := math.Round(*x * math.Pow(radix, float64(fraction)))
		for range digits {
			all, rest = append(all, int64(math.Mod(rest, radix))), math.Floor(rest/radix)
		}
	})
	return all
}

// CardLen returns the number of integers in one model's card.
func CardLen(s *schemas.Schema) int { return len(CardScalars(s, scorecard.Card{}, false)) }

// WithCard adds the comparison within nodes to a result of Measure. `card` starts with the sum of
// the nodes' CardScalars, and `counts` is as for Measure. It adds nothing if the sum is impossible,
// does not cover the evaluation's rows, or has the metrics of fewer than minNodes nodes.
func (b Metrics) WithCard(s *schemas.Schema, card, counts []int64, rows, minNodes int64) Metrics {
	var c cardSums
	c.each(s, func(x *float64, digits, fraction int) {
		for i, digit := range card[:digits] {
			*x += float64(digit) * math.Pow(radix, float64(i-fraction))
		}
		card = card[digits:]
	})
	kind := s.LabelColumn().Kind
	aboveOne := func(p scorecard.Pair) bool { return kind != schemas.Numeric && p[0] > c.Weight }
	if b.Groups == 0 || int64(c.rows) != rows || int64(c.nodes) < max(minNodes, 1) ||
		c.Weight < c.nodes || aboveOne(c.Model) || slices.ContainsFunc(c.Baselines, aboveOne) {
		return b
	}
	var labels []float64
	for _, n := range countsIn(s, counts).labels {
		labels = append(labels, float64(n))
	}
	c.Folds = min(int64(c.folds), b.Groups)
	b = b.Scored(c.Card, kind, rows, scorecard.HasRareClasses(kind, labels))
	b.Scorecard.OffsetRemoved = c.offsets > 0
	return b
}

// Scored adds the verdict of a card that covers the given number of rows.
func (b Metrics) Scored(c scorecard.Card, kind schemas.Kind, rows int64, rareClasses bool) Metrics {
	size := scorecard.SizeOf(kind, rows, b.Groups, b.RareGroups)
	b.Scorecard = scorecardOf(c.Message(kind, rareClasses, size))
	b.Scorecard.Worse = size.Shortage() == nil && c.WorseBy(scorecard.GateZScore, kind, rareClasses)
	return b
}
