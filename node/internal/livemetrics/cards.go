package livemetrics

import (
	"context"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/scorecard"
	"choir.example/model"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
)

// ownCards holds the comparisons for the node's owner; see livequality.Record.
type ownCards struct {
	Served      scorecard.Live `json:"served"`
	Shared      scorecard.Pair `json:"shared"`
	OverLocal   scorecard.Card `json:"over_local,omitzero"`
	RareClasses bool           `json:"rare_classes,omitempty"` // as of the newest rows
}

func (c ownCards) plus(o ownCards) ownCards {
	return ownCards{scorecard.SumLive(c.Served, o.Served),
		scorecard.Pair{c.Shared[0] + o.Shared[0], c.Shared[1] + o.Shared[1]},
		c.OverLocal.Plus(o.OverLocal), o.RareClasses}
}

// sharedCard is the only card that may leave the node. No personal model contributes to it.
type sharedCard struct {
	Card          scorecard.Card `json:"card"`
	Outcomes      int64          `json:"outcomes"` // the rows whose label the release lists
	OffsetRemoved bool           `json:"offset_removed,omitempty"`
}

func (c sharedCard) plus(o sharedCard) sharedCard {
	return sharedCard{c.Card.Plus(o.Card), c.Outcomes + o.Outcomes, c.OffsetRemoved || o.OffsetRemoved}
}

// prior caches what a node knew before the scored rows. It is never saved.
type prior struct {
	release *model.Model
	until   examples.Mark
	from    *store.Snapshot // closed; only shows whether rows have been removed
	known   *scorecard.Known
	offset  *scorecard.Offset // nil unless the node personalises
}

// updatePrior makes g.prior describe the rows up to a position.
func (g *scorer) updatePrior(
	ctx context.Context, from *examples.Reader, until examples.Mark,
) error {
	if p := g.prior; p.release == g.release && p.until == until && p.from.Err() == nil {
		return nil
	}
	p := prior{g.release, until, from.Snapshot(), scorecard.NewKnown(g.release.Schema), nil}
	if g.adapts {
		p.offset = g.NewOffset()
	}
	basis := g.evaluator.Basis(g.release.Name)
	from.SetWindows(basis.Train, basis.Validation)
	err := from.Earlier(until, p.offset != nil, func(rows []schemas.Row) error {
		g.pause()
		p.known.Add(rows)
		if p.offset != nil {
			p.offset.Add(rows, scorecard.Shared(g.predictor))
		}
		return ctx.Err()
	})
	if err == nil {
		*g.prior = p
	}
	return err
}

// Headline returns a model's live metric, or nil if there are too few outcomes.
func (w *Monitor) Headline(name string) *livequality.Headline {
	if h, _ := w.historyOf(name); h.Log.InUse {
		return h.loggedHeadline(w.Now())
	}
	return w.Record(name).Headline
}

// Record returns a model's recent results on imported rows. It is empty for too few rows.
func (w *Monitor) Record(name string) livequality.Record {
	h, _ := w.historyOf(name)
	r := h.worstRecord(w.recent(h))
	r.Logged = h.loggedHeadline(w.Now())
	return r
}

// worstRecord returns the record of all periods, or that of the current release if only it fails.
func (h history) worstRecord(periods []Period) livequality.Record {
	periods = h.comparable(periods)
	own := h.record(slices.DeleteFunc(slices.Clone(periods),
		func(p Period) bool { return p.Release != h.Release }))
	r := h.record(periods)
	// Good earlier releases must not hide a bad one.
	if own.Headline != nil && own.Headline.Verdict == scorecard.NotBetter &&
		(r.Headline.Verdict != scorecard.NotBetter || own.Headline.Worse) {
		r = own
	}
	r.Current = own.Headline != nil
	return r
}

// comparable returns the periods that have a baseline, and that no rollback has made obsolete.
func (h history) comparable(periods []Period) []Period {
	return slices.DeleteFunc(slices.Clone(periods), func(p Period) bool {
		obsolete := p.Release < h.Rollback && (h.Restores == 0 || p.Release != h.Restores)
		return obsolete || p.Cards.Served.Weight == 0 && p.Baskets.Count == 0
	})
}

// sumByDay returns the sum of periods that are sorted by day, and the served card of each day.
func sumByDay(periods []Period) (sum Period, days []scorecard.Live) {
	for i, p := range periods {
		sum = sum.plus(p)
		if i == 0 || !p.Day.Equal(periods[i-1].Day) {
			days = append(days, scorecard.Live{})
		}
		days[len(days)-1] = scorecard.SumLive(days[len(days)-1], p.Cards.Served)
	}
	return sum, days
}

func (h history) record(periods []Period) livequality.Record {
	sum, days := sumByDay(periods)
	if !sum.Shared.Sufficient() {
		return livequality.Record{}
	}
	if m := sum.Baskets.metrics(); m != nil {
		line := acceptance.BasketHeadline(livequality.SourceLive, m, sum.Shared.Weight)
		return livequality.Record{Headline: line}
	}
	kind, c := livequality.KindOf(h.Metric), sum.Cards
	line := livequality.NewHeadline(livequality.SourceLive, kind,
		scorecard.LiveMessage(kind, c.RareClasses, days))
	line.Rows = c.Served.Rows
	line.Worse = line.Verdict == scorecard.NotBetter &&
		c.Served.Result(kind, c.RareClasses).ClearlyWorse()
	return livequality.Record{Headline: line, Served: c.Served.Card, Shared: c.Shared,
		OverLocal: c.OverLocal}
}
