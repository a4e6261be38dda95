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
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
)

// mostRows is the number of a day's newest rows that are measured at a time.
const mostRows = 1 << 16

// Period is how models did on the rows that arrived on one day, while one release was served.
type Period struct {
	Day     time.Time         `json:"day"` // its start in UTC
	Release uint64            `json:"release"`
	Shared  livequality.Score `json:"shared"`
	// These have the same rows, or none if the node had no such model.
	Personal livequality.Score `json:"personal,omitzero"`
	Alone    livequality.Score `json:"alone,omitzero"`
}

// models says which models beside the shared one a period has.
type models struct{ personal, alone bool }

func (p Period) models() models { return models{p.Personal.Rows > 0, p.Alone.Rows > 0} }

func (p Period) isLike(o Period) bool {
	return p.Day.Equal(o.Day) && p.Release == o.Release && p.models() == o.models()
}

func (p Period) plus(o Period) Period {
	p.Shared, p.Personal = p.Shared.Plus(o.Shared), p.Personal.Plus(o.Personal)
	p.Alone = p.Alone.Plus(o.Alone)
	return p
}

// gauge has the models that are measured together.
type gauge struct {
	release   *model.Model
	version   uint64
	judge     task.Task
	predictor *checked
	own       *personal.Model // may be nil
	alone     *model.Model    // may be nil
	pause     func()
}

func (w *Watch) gaugeOf(m *model.Model, version uint64) (g gauge, err error) {
	g = gauge{release: m, version: version, predictor: &checked{Predictor: w.Server.Predictor(m)},
		own: w.Evaluator.PersonalOf(m), alone: w.Evaluator.AloneOf(m), pause: w.Server.Pauser()}
	g.judge, err = task.OfModel(m)
	return g, err
}

func (g *gauge) models() models { return models{g.own != nil, g.alone != nil} }

// checked is a predictor that notices if a trainer's program has given no answers, and asks no more.
type checked struct {
	task.Predictor
	err error
}

func (c *checked) Predict(x, outputs []float32) {
	if c.err == nil {
		c.Predictor.Predict(x, outputs)
	}
	if slices.ContainsFunc(outputs, func(z float32) bool { return math.IsNaN(float64(z)) }) {
		c.err = errors.New("the model gives no answers")
	}
}

// measure measures the rows of a day that came after a mark.
func (g *gauge) measure(
	ctx context.Context, from *examples.Reader, after examples.Mark, d time.Time,
) (p Period, err error) {
	var shared, own, alone model.Evaluation
	aloneJudge, alonePredictor := g.judge, task.Predictor(nil)
	if g.alone != nil {
		if aloneJudge, err = task.OfModel(g.alone); err != nil {
			return p, err
		}
	}
	m := g.release
	err = from.Arrivals(after, d.Add(day), mostRows, func(rows []schemas.Row, has [][]int32) error {
		g.pause()
		shared.Add(task.EvaluateByBatch(g.judge, g.predictor, m.Network.Outputs(), m.Statistics, rows,
			has...))
		if g.own != nil {
			own.Add(personal.Evaluate(m, g.judge, g.predictor, rows, g.own.Adjust))
		}
		if g.alone != nil {
			if alonePredictor == nil {
				alonePredictor = g.alone.Predictor()
			}
			alone.Add(task.EvaluateByBatch(aloneJudge, alonePredictor, g.alone.Network.Outputs(),
				g.alone.Statistics, rows, has...))
		}
		return cmp.Or(g.predictor.err, ctx.Err())
	})
	return Period{Day: d, Release: g.version, Shared: livequality.ScoreOf(g.judge, &shared),
		Personal: livequality.ScoreOf(g.judge, &own), Alone: livequality.ScoreOf(aloneJudge, &alone)}, err
}
