package central

import (
	"context"
	"io"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/eval/standalone"
	"choir.example/model"
	"choir.example/model/task"
)

// Boost grows trees in params: this number of them, or with 0 as long as a job would, and then
// keeps as many as were best on the validation part. Result.Steps is their number.
func Boost(ctx context.Context, progress io.Writer, network *model.Network, params []float32,
	set *Set, trees int) (*Result, error) {
	cfg, from := standalone.Default(network), standalone.Examples{X: set.Train.X, Y: set.Train.Y}
	if trees > 0 {
		cfg.Passes = trees
	} else {
		var err error
		from.Task, err = task.OfModel(
			&model.Model{Network: network, Schema: set.Schema, Statistics: set.Statistics})
		if err != nil {
			return nil, err
		}
		from.Validate = func(p *model.Predictor) (model.Evaluation, error) {
			return task.Evaluate(from.Task, p, network.Outputs(), set.Validation.X, set.Validation.Y), nil
		}
	}
	start, meter := time.Now(), cli.NewMeter(progress, "boosting")
	defer meter.Finish()
	cfg.More = func(grown int) bool {
		meter.Count(int64(grown), int64(cfg.Passes), "trees")
		return true
	}
	trained, err := standalone.Train(ctx, cfg, params, from)
	if err != nil {
		return nil, explained(err)
	}
	done := &Result{Steps: trained.Kept, Seconds: time.Since(start).Seconds()}
	done.Loss = lossOf(network, params, set.Train.X, set.Train.Y)
	return done, set.measureParts(model.NewPredictor(network, params), done)
}

func lossOf(network *model.Network, params, x, y []float32) float64 {
	out := make([]float32, len(y)*network.Outputs())
	model.NewPredictor(network, params).Predict(x, out)
	return network.LossOf(out, y)
}

// Trees compiles an architecture of trees for the rows of a set, whose inputs must be bins.
func (s *Set) Trees(a model.Architecture) (*model.Network, error) {
	spec, err := a.For(s.Schema).Spec(s.Train.Input, s.Train.Classes)
	if err != nil {
		return nil, err
	}
	network, err := spec.Compile()
	if err != nil {
		return nil, err
	}
	s.loss = spec.Loss
	return network, network.CheckColumns(s.Schema)
}
