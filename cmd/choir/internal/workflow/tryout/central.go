package tryout

import (
	"context"
	"errors"
	"fmt"

	"choir.example/internal/data/datasets"
	"choir.example/internal/eval"
	"choir.example/internal/eval/review"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/eval/standalone"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/simulate"
	"choir.example/simulate/dataset"
)

// centralModel is a model trained in one place, without a federation: either a local model or the
// pooled model.
type centralModel struct {
	*model.Model
	task  task.Task
	curve []simulate.Validation
}

// localResult holds the scores of a node's local model, which is trained only on that node's rows.
type localResult struct {
	test, validation scorecard.Scores
	losses           []float32      // loss of each validation row
	minEffect        eval.MinEffect // smallest loss difference that counts as an improvement
}

// runLocal trains and evaluates the local model of node i. If training diverges, the node has no
// local model and no error is returned.
func (t *trial) runLocal(ctx context.Context, i int) error {
	n := &t.nodes[i]
	own := n.subset(t.data)
	m, err := t.trainCentral(ctx, own)
	switch {
	case errors.Is(err, model.ErrDiverged):
		return nil
	case err != nil:
		return fmt.Errorf("local model of %s: %w", n.name, err)
	}
	p := m.Predictor()
	loss, err := review.NewLoss(m.Model, p, m.Statistics)
	if err != nil {
		return err
	}
	s, err := newScorer(m.Model, t.data)
	if err != nil {
		return err
	}
	predict := n.predictor(m.Model)
	t.local[i] = &localResult{s.test(n, predict), s.validation(n, predict),
		loss.Append(nil, own.ValidationRows, own.ValidationHas), loss.MinEffect()}
	return nil
}

// trainCentral trains the job's model without a federation, on all training rows of a data set.
func (t *trial) trainCentral(ctx context.Context, d *dataset.Dataset) (centralModel, error) {
	defer t.updateProgress(func() { t.done++ })
	var m centralModel
	settings := t.job.Settings
	settings.Architecture = settings.Architecture.For(d.Schema)
	a, err := settings.Algorithm(d.Train.Input, d.Train.Classes, d.Tables...)
	if err != nil {
		return m, err
	}
	stop, err := t.job.StopEarly.Rule()
	if err != nil {
		return m, err
	}
	m.Model = &model.Model{Network: a.Network, Schema: d.Schema, Statistics: d.Statistics,
		Params: a.Initial(d.Statistics, t.Seed)}
	if m.task, err = task.OfModel(m.Model); err != nil {
		return m, err
	}
	from := standalone.Examples{X: d.Train.X, Y: d.Train.Y, Task: m.task,
		Validate: func(p task.Predictor) (model.Evaluation, error) {
			return task.EvaluateByBatch(m.task, p, a.Network.Outputs(), d.Statistics,
				d.ValidationRows, d.ValidationHas...), nil
		}}
	// If the features were not precomputed, compute them from the rows for each batch.
	if d.Train.X == nil {
		from.Source = datasets.NewSource(d.Statistics, d.TrainRows)
	}
	cfg := standalone.ForJob(a, t.job.Rounds, stop)
	cfg.Pass.Seed = t.Seed
	done, err := standalone.Train(ctx, cfg, m.Params, from)
	for _, p := range done.Curve {
		if p.Values[0] != task.Unknown {
			m.curve = append(m.curve,
				simulate.Validation{Round: int(p.Round), Value: new(float64(p.Values[0]) / 1e6)})
		}
	}
	return m, err
}
