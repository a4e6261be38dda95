package central

import (
	"context"
	"time"

	"choir.example/internal/eval/standalone"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/task"
)

// Boosting holds the hyperparameters of gradient-boosted trees. A zero field selects the default.
// The data set must be loaded with schemas.InputsTailBins or schemas.InputsBins.
type Boosting struct {
	// Trees is the number of trees to grow. If it is 0, early stopping on the validation set
	// chooses the number, as it does in a federated job.
	Trees       int
	Depth, Bins int
	Rate        float64
}

func trainTrees(ctx context.Context, c Config) (*Result, error) {
	d := c.Data
	e, err := compileTrees(c.Boosting, d)
	if err != nil {
		return nil, err
	}
	if note := jobspec.UnusedColumnsNote(d.Schema); note != "" && c.OnNote != nil {
		c.OnNote(note)
	}
	network := e.network
	cfg, from := standalone.Default(network), standalone.Examples{X: d.Train.X, Y: d.Train.Y}
	if c.Boosting.Trees > 0 {
		cfg.Passes = c.Boosting.Trees
	} else {
		if from.Task, err = e.task(); err != nil {
			return nil, err
		}
		from.Validate = func(p task.Predictor) (model.Evaluation, error) {
			v := &d.Validation
			return task.Evaluate(from.Task, p, network.Outputs(), v.X, v.Y), nil
		}
	}
	if c.OnTree != nil {
		cfg.Continue = func(grown int) bool {
			c.OnTree(grown, cfg.Passes)
			return true
		}
	}
	m, start := &model.Model{Network: network, Params: network.Initial(c.Seed)}, time.Now()
	trained, err := standalone.Train(ctx, cfg, m.Params, from)
	if err != nil {
		return nil, err
	}
	r := &Result{Model: m, Steps: trained.BestPass, Seconds: time.Since(start).Seconds()}
	predictor, outputs := e.predictor(m.Params), make([]float32, len(d.Train.Y)*network.Outputs())
	predictor.Predict(d.Train.X, outputs)
	r.Loss = network.LossOf(outputs, d.Train.Y)
	return r, e.addMetrics(predictor, r)
}

func compileTrees(b Boosting, d *Dataset) (*evaluator, error) {
	a := model.Architecture{Name: model.TreesName, Trees: b.Trees, Depth: b.Depth, Bins: b.Bins,
		Rate: b.Rate}
	spec, err := a.For(d.Schema).Spec(d.Train.Input, d.Train.Classes)
	if err != nil {
		return nil, err
	}
	network, err := spec.Compile()
	if err != nil {
		return nil, err
	}
	return &evaluator{d, network, spec.Loss}, network.CheckColumns(d.Schema)
}
