package livemetrics

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/predict/personal"
	"choir.example/internal/predict/predictor"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/examples"
)

// maxRows is the maximum number of a day's rows in one evaluation. The newest rows are used.
const maxRows = 1 << 16

// Period holds the models' scores on the rows that arrived on one day while one release was served.
// Shared is the score of the federated model.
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
	return p
}

// scorer holds the models that are evaluated together on the same rows.
type scorer struct {
	release   *model.Model
	version   uint64
	labelTask task.Task
	predictor *checkedPredictor
	personal  *personal.Model // nil if the node has no personal model
	local     *model.Model    // nil if the node has no local model
	pause     func()
	evaluator *acceptance.Evaluator
}

func (w *Monitor) newScorer(m *model.Model, version uint64) (g scorer, err error) {
	if predictor.IsBaskets(m) {
		return scorer{release: m, version: version, labelTask: task.ByKind(basket.Kind),
			evaluator: w.Evaluator}, nil
	}
	g = scorer{release: m, version: version, pause: w.Server.Pauser(),
		predictor: &checkedPredictor{Predictor: w.Server.Predictor(m)},
		personal:  w.Evaluator.PersonalModel(m), local: w.Evaluator.LocalModel(m)}
	g.labelTask, err = task.OfModel(m)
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
	if predictor.IsBaskets(g.release) {
		return g.measureBaskets(ctx, from, after, d)
	}
	var shared, adapted, local model.Evaluation
	localTask, localPredictor := g.labelTask, task.Predictor(nil)
	if g.local != nil {
		if localTask, err = task.OfModel(g.local); err != nil {
			return p, err
		}
	}
	m, groups := g.release, schemas.NewGroupCounter(g.release.Schema)
	err = from.Arrivals(after, d.Add(day), maxRows, func(rows []schemas.Row, has [][]int32) error {
		g.pause()
		for _, row := range rows {
			groups.Add(row)
		}
		shared.Add(task.EvaluateByBatch(g.labelTask, g.predictor, m.Network.Outputs(),
			m.Statistics, rows, has...))
		if g.personal != nil {
			adapted.Add(personal.Evaluate(m, g.labelTask, g.predictor, rows, g.personal.Adjust))
		}
		if g.local != nil {
			if localPredictor == nil {
				localPredictor = g.local.Predictor()
			}
			local.Add(task.EvaluateByBatch(localTask, localPredictor, g.local.Network.Outputs(),
				g.local.Statistics, rows, has...))
		}
		return cmp.Or(g.predictor.err, ctx.Err())
	})
	score := func(t task.Task, e *model.Evaluation) livequality.Score {
		return livequality.ScoreOf(t, e).InGroups(groups.Count())
	}
	return Period{Day: d, Release: g.version, Shared: score(g.labelTask, &shared),
		Personal: score(g.labelTask, &adapted), Local: score(localTask, &local)}, err
}
