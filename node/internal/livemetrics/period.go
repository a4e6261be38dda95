package livemetrics

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/examples"
)

// maxRows is the maximum number of a day's rows in one evaluation. The newest rows are used.
const maxRows = 1 << 16

// Period holds the models' scores on the rows that arrived on one day while one release was served.
// Shared is the score of the federated model; for totals, see scorecard.FixedMix.
type Period struct {
	Day     time.Time         `json:"day"` // start of the day in UTC
	Release uint64            `json:"release"`
	Shared  livequality.Score `json:"shared"`
	// Personal and Local are the scores of the personal and the local model, on the same rows as
	// Shared. Each is empty if the node had no such model.
	Personal livequality.Score `json:"personal,omitzero"`
	Local    livequality.Score `json:"alone,omitzero"`
	// Baskets is set for a basket recommender. Shared then scores its served recommendations.
	Baskets basketTotals `json:"baskets,omitzero"`
	// Cards is empty in periods that an older version saved.
	Cards ownCards `json:"cards,omitzero"`

	reported sharedCard // moves to history.Pending when the period closes
}

// models is a pair of flags that say whether a personal model and a local model are evaluated in
// addition to the federated model.
type models struct{ personal, local bool }

func (p Period) models() models { return models{p.Personal.Rows > 0, p.Local.Rows > 0} }

func (p Period) mergesWith(o Period) bool {
	return p.Day.Equal(o.Day) && p.Release == o.Release && p.models() == o.models()
}

func (p Period) plus(o Period) Period {
	p.Shared, p.Personal = p.Shared.Plus(o.Shared), p.Personal.Plus(o.Personal)
	p.Local, p.Baskets = p.Local.Plus(o.Local), p.Baskets.plus(o.Baskets)
	p.Cards = p.Cards.plus(o.Cards)
	return p
}

// scorer holds the models that are evaluated together on the same rows.
type scorer struct {
	scorecard.Scorer
	prior     *prior
	release   *model.Model
	version   uint64
	predictor *checkedPredictor
	personal  *personal.Model // nil if the node has no personal model
	local     *model.Model    // nil if the node has no local model
	adapts    bool            // whether the node personalises the release
	pause     func()
	evaluator *acceptance.Evaluator
}

func (w *Monitor) newScorer(m *model.Model, version uint64, p *prior) (g scorer, err error) {
	g = scorer{release: m, version: version, evaluator: w.Evaluator, prior: p}
	if m.Problem().UsesLog() {
		g.Task = scorecard.LogOf(m.Schema).Task()
		return g, nil
	}
	g.pause, g.predictor = w.Server.Pauser(), &checkedPredictor{Predictor: w.Server.Predictor(m)}
	g.personal, g.local = w.Evaluator.PersonalModel(m), w.Evaluator.LocalModel(m)
	g.adapts = w.Evaluator.Adapts(m)
	g.Scorer, err = scorecard.For(m)
	return g, err
}

func (g *scorer) models() models { return models{g.personal != nil, g.local != nil} }

// checkedPredictor wraps a predictor and detects NaN outputs, which indicate that an external
// trainer returned no predictions. After that, it stops calling the predictor.
type checkedPredictor struct {
	task.Predictor
	err error
}

func (c *checkedPredictor) Predict(x, outputs []float32) {
	if c.err == nil {
		c.Predictor.Predict(x, outputs)
	}
	if slices.ContainsFunc(outputs, func(z float32) bool { return math.IsNaN(float64(z)) }) {
		c.err = errors.New("the model returned no predictions")
	}
}

// measure evaluates the models on the rows that arrived on day d. It reads only the rows that
// follow the position `after`.
func (g *scorer) measure(
	ctx context.Context, from *examples.Reader, after examples.Mark, d time.Time,
) (p Period, err error) {
	p = Period{Day: d, Release: g.version}
	if g.release.Schema.Problem() == schemas.Texts { // scoring every new text would occupy the trainer
		return p, nil
	}
	if found, err := from.HasArrivals(after, d.Add(day).Unix()-1); !found {
		return p, err
	}
	if g.release.Problem().UsesLog() {
		return g.measureBaskets(ctx, from, after, d)
	}
	if err := g.updatePrior(ctx, from, after); err != nil {
		return p, err
	}
	return g.measureRows(ctx, from, after, p)
}

// predictors returns the shared model and its variants, and the indices of two of them.
func (g *scorer) predictors() (all []scorecard.Predictor, reported, served int) {
	all = append(all, scorecard.FixedMix(g.release, scorecard.Shared(g.predictor)))
	if g.prior.offset != nil {
		reported = len(all)
		all = append(all, g.prior.offset.Remove(all[0]))
	}
	if g.personal != nil {
		served = len(all)
		all = append(all, scorecard.Served(g.predictor, g.personal))
	}
	return all, reported, served
}

// measureRows fills in the scores and cards of p.
func (g *scorer) measureRows(
	ctx context.Context, from *examples.Reader, after examples.Mark, p Period,
) (Period, error) {
	alone, err := scorecard.For(cmp.Or(g.local, g.release)) // it has its own column statistics
	if err != nil {
		return p, err
	}
	var local scorecard.Predictor
	if g.local != nil {
		local = scorecard.FixedMix(g.local, scorecard.Shared(g.local.Predictor()))
	}
	all, reported, served := g.predictors()
	sheet, localSheet := g.NewSheet(g.prior.known), alone.NewSheet(&scorecard.Known{})
	groups := schemas.NewGroupCounter(g.release.Schema)
	add := func(rows []schemas.Row, has [][]int32) error {
		g.pause()
		for _, row := range rows {
			groups.Add(row)
		}
		b, err := from.ScoredBatch(rows, has)
		sheet.Add(b, all...)
		if local != nil {
			localSheet.Add(b, local)
		}
		return cmp.Or(err, g.predictor.err, ctx.Err())
	}
	unlisted, err := from.Arrivals(after, p.Day.Add(day), maxRows, add)
	if err != nil {
		return p, err
	}
	p.setResults(g.Task, sheet, sheetLayout{served, reported, g.personal != nil, g.prior.offset != nil},
		groups.Count(), unlisted)
	p.Cards.RareClasses = scorecard.HasRareClasses(g.release.Schema.LabelColumn().Kind,
		g.prior.known.Counts())
	p.Local = livequality.ScoreOf(alone.Task, new(localSheet.Evaluation(0))).InGroups(groups.Count())
	localSheet.AddMisses(unlisted)
	if p.Local.Weight > 0 {
		p.Cards.OverLocal = sheet.Against(served, localSheet)
	}
	return p, nil
}

// sheetLayout gives the positions of two variants of a sheet's first model, which is the shared one.
type sheetLayout struct {
	served, reported        int
	personal, offsetRemoved bool
}

// setResults takes the scores and cards from a sheet. Only the cards count unlisted labels as misses:
// the scores must stay comparable with earlier days, and rest on enough real outcomes.
func (p *Period) setResults(
	t task.Task, sheet *scorecard.Sheet, at sheetLayout, groups int, unlisted int64,
) {
	p.Shared = livequality.ScoreOf(t, new(sheet.Evaluation(0))).InGroups(groups)
	if at.personal {
		p.Personal = livequality.ScoreOf(t, new(sheet.Evaluation(at.served))).InGroups(groups)
	}
	sheet.AddMisses(unlisted)
	p.reported = sharedCard{sheet.Card(at.reported), p.Shared.Rows, at.offsetRemoved}
	p.Cards = ownCards{Served: scorecard.NewLive(sheet.Card(at.served), p.Shared.Weight),
		Shared: sheet.Card(0).Model}
}
