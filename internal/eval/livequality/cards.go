package livequality

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	choirv1 "choir.example/proto/choir/v1"
)

// MaxCards is the number of newest points that have a card.
const MaxCards = LiveDays

// KindOf returns the kind of label whose primary metric has the given key.
func KindOf(metric string) schemas.Kind {
	for _, kind := range []schemas.Kind{schemas.Boolean, schemas.Category, schemas.Numeric} {
		if scorecard.CardFigures(kind)[0].Key == metric {
			return kind
		}
	}
	return schemas.ID
}

// AddCard adds the shared model's card to the point that AddPoint has added, and rounds it alike.
func AddCard(m *choirv1.ModelCondition, c scorecard.Card, offsetRemoved bool) {
	out := &choirv1.LiveCard{Day: m.Days[len(m.Days)-1], OffsetRemoved: offsetRemoved}
	if c.Folds < scorecard.MinLivePeriods {
		out.FewPeriods = uint32(c.Folds)
	}
	second := scorecard.CardFigures(KindOf(m.Metric))[1].Key
	for _, sums := range slices.Concat([]scorecard.Pair{c.Model}, c.Baselines) {
		first := Score{Weight: c.Weight, Sum: sums[0]}.Value(m.Metric)
		out.First = append(out.First, rounded(m.Metric, *first))
		out.Second = append(out.Second, rounded(second, sums[1]/c.Weight))
	}
	m.Cards = append(m.Cards, out)
}

// sanitizeCards returns the valid cards that belong to the newest points of a sanitised report.
func sanitizeCards(m *choirv1.ModelCondition, all []*choirv1.LiveCard) (kept []*choirv1.LiveCard) {
	invalid := func(metric int, values []float32) bool {
		limit := float32(1)
		if scorecard.CardFigures(KindOf(m.Metric))[metric].Lower {
			limit = math.MaxFloat32
		}
		return slices.ContainsFunc(values, func(x float32) bool { return !(x >= 0 && x <= limit) })
	}
	n := 1 + scorecard.BaselinesOf(isErrorMetric(m.Metric))
	for _, day := range m.Days[max(len(m.Days)-MaxCards, 0):] {
		c := cardOn(day, all)
		first, second := truncate(c.GetFirst(), n), truncate(c.GetSecond(), n)
		if len(first) > 1 && len(first) == len(second) && !invalid(0, first) && !invalid(1, second) {
			kept = append(kept, &choirv1.LiveCard{Day: day, First: slices.Clone(first),
				Second: slices.Clone(second), OffsetRemoved: c.OffsetRemoved, FewPeriods: c.FewPeriods})
		}
	}
	return kept
}

func cardOn(day uint32, all []*choirv1.LiveCard) *choirv1.LiveCard {
	for _, c := range all {
		if c.GetDay() == day {
			return c
		}
	}
	return nil
}

// fleetCards sums the nodes' cards for each of the newest days.
type fleetCards struct {
	days          [LiveDays]scorecard.Live
	offsetRemoved bool
	uncovered     int64 // rows without a card
}

func (f *fleetCards) add(s series, p point, newest uint32) {
	c := cardOn(p.day, s.report.Cards)
	if c == nil {
		f.uncovered += p.Rows
		return
	}
	var all []scorecard.Pair
	for i, first := range c.First {
		additive := NewScore(s.report.Metric, float64(first), 1, 1).Sum
		all = append(all, scorecard.Pair{additive, float64(c.Second[i])})
	}
	f.offsetRemoved = f.offsetRemoved || c.OffsetRemoved
	day := &f.days[LiveDays-1-(newest-p.day)]
	*day = scorecard.SumLive(*day, p.card(all...))
	// Nodes have the same periods, so these do not add up.
	day.Folds = max(day.Folds, int64(cmp.Or(c.GetFewPeriods(), scorecard.MinLivePeriods)))
}

func (f *fleetCards) message(metric string, rareClasses bool) *choirv1.Scorecard {
	m := scorecard.LiveMessage(KindOf(metric), rareClasses, f.days[:])
	if m == nil || f.uncovered > scorecard.SumLive(f.days[:]...).Rows {
		return nil
	}
	m.OffsetRemoved = f.offsetRemoved
	return m
}

// card returns a card of the score's rows, with the metrics of a model and then its baselines.
func (s Score) card(all ...scorecard.Pair) scorecard.Live {
	c := scorecard.Card{Rows: s.Rows, Weight: 1, Model: all[0], Baselines: all[1:]}
	return scorecard.NewLive(c.WithWeight(float64(s.Rows)), s.Weight)
}
