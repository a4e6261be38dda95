package central

import (
	"context"
	"fmt"
	"time"

	"choir.example/internal/encoding/seeds"
	"choir.example/internal/eval/standalone"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// Training holds the hyperparameters of gradient descent.
type Training struct {
	Epochs, Batch int
	Rate, Clip    float64
	Optimiser     model.Optimiser
	Schedule      model.Schedule
}

// Step describes the progress of training. It is passed to Config.OnStep.
type Step struct {
	Epoch, Index int // epoch, and step within the epoch; both start at 0
	PerEpoch     int // number of steps in an epoch
	// Validate evaluates the current parameters on the validation set.
	Validate func() (Metrics, error)
}

func (t Training) stepsPerEpoch(examples int) int {
	if t.Optimiser.Kind == "gd" {
		return 1 // full-batch gradient descent
	}
	return (examples + t.Batch - 1) / t.Batch
}

func trainNetwork(ctx context.Context, c Config) (*Result, error) {
	d, t := c.Data, c.Training
	e, err := compileNetwork(c.Architecture, d)
	if err != nil {
		return nil, err
	}
	perEpoch := t.stepsPerEpoch(d.Train.Len())
	if warmup, steps := t.Schedule.Warmup, t.Epochs*perEpoch; warmup > 0 && warmup >= steps {
		return nil, usererr.Usage(
			fmt.Sprintf("--warmup is %d steps, but training has only %d steps", warmup, steps),
			"use a smaller --warmup, or more --epochs")
	}
	m := &model.Model{Network: e.network, Params: e.network.Initial(c.Seed)}
	predictor, start := e.predictor(m.Params), time.Now()
	validate := func() (Metrics, error) { return e.evaluate(predictor, &d.Validation) }
	done := 0
	beforeStep := func() {
		if c.OnStep != nil {
			c.OnStep(Step{done / perEpoch, done % perEpoch, perEpoch, validate})
		}
		done++
	}
	// Run all epochs in a single training pass (Passes: 1), so that the learning rate schedule and
	// the optimiser's state carry over between epochs.
	cfg := standalone.Config{Network: e.network, Batch: t.Batch, Passes: 1, Pass: model.TrainConfig{
		Epochs: t.Epochs, Rate: t.Rate, Clip: t.Clip, Optimiser: t.Optimiser, Schedule: t.Schedule,
		Seed:  seeds.Derive("choir/train/v1", c.Seed, "central", 0),
		Pause: beforeStep, Redraw: d.resampleNegatives,
	}}
	trained, err := standalone.Train(ctx, cfg, m.Params,
		standalone.Examples{X: d.Train.X, Y: d.Train.Y})
	if err != nil {
		return nil, err
	}
	r := &Result{Model: m, Steps: trained.Steps, Loss: trained.Loss,
		Seconds: time.Since(start).Seconds()}
	if err := e.addMetrics(predictor, r); err != nil {
		return nil, err
	}
	r.AtChance = e.atChance(r)
	return r, nil
}
