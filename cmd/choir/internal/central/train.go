package central

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"choir.example/internal/encoding/seeds"
	"choir.example/internal/eval/standalone"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// Training says how to train.
type Training struct {
	Epochs, Batch int
	Rate, Clip    float64
	Seed          uint64
	Optimiser     model.Optimiser
	Schedule      model.Schedule
}

// Result has the figures of a finished training.
type Result struct {
	Steps            int
	Loss             float64 // mean over the last epoch
	Seconds          float64
	Validation, Test Metrics
}

// Steps is how many steps the training has.
func (t Training) Steps(set *Set) int { return t.Epochs * t.epochSteps(set) }

func (t Training) epochSteps(set *Set) int {
	if t.Optimiser.Kind == "gd" {
		return 1 // one step with the gradient of all examples
	}
	return (set.Train.Len() + t.Batch - 1) / t.Batch
}

// Train changes params, and prints progress after each epoch.
func (t Training) Train(
	ctx context.Context, progress io.Writer, network *model.Network, params []float32, set *Set,
) (*Result, error) {
	predictor, start := set.predictor(network, params), time.Now()
	f := &follower{set: set, talk: progress, predictor: predictor, epoch: t.epochSteps(set),
		epochs: t.Epochs, start: start}
	// All epochs are one pass, because the schedule and the optimiser's state span them.
	cfg := standalone.Config{Network: network, Batch: t.Batch, Passes: 1, Pass: model.TrainConfig{
		Epochs: t.Epochs, Rate: t.Rate, Seed: seeds.Derive("choir/train/v1", t.Seed, "central", 0),
		Pause: f.step, Redraw: set.redraw, Clip: t.Clip, Optimiser: t.Optimiser, Schedule: t.Schedule,
	}}
	trained, err := standalone.Train(ctx, cfg, params, standalone.Examples{X: set.Train.X, Y: set.Train.Y})
	f.finish()
	if err != nil {
		return nil, explained(err)
	}
	done := &Result{Steps: trained.Steps, Loss: trained.Loss, Seconds: time.Since(start).Seconds()}
	return done, set.measureParts(predictor, done)
}

// explained words the error of a training for the command line.
func explained(err error) error {
	switch {
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted; nothing was written")
	case errors.Is(err, model.ErrDiverged):
		return usererr.WithHint(err, "nothing was written; try a lower --rate")
	}
	return err
}

// measureParts adds the figures of the validation and the test part to a result.
func (s *Set) measureParts(p *model.Predictor, done *Result) (err error) {
	if done.Validation, err = s.measure(p, &s.Validation); err != nil {
		return fmt.Errorf("measure the validation part: %w", err)
	}
	if s.Test.Len() > 0 {
		if done.Test, err = s.measure(p, &s.Test); err != nil {
			return fmt.Errorf("measure the test part: %w", err)
		}
	}
	return nil
}

// predictor computes the outputs to measure.
func (s *Set) predictor(network *model.Network, params []float32) *model.Predictor {
	if s.scorer != nil {
		return s.scorer.Predictor(params)
	}
	return model.NewPredictor(network, params)
}
