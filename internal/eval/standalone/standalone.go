// Package standalone trains a model without federation: a local model on one node's rows, or a
// pooled model on the rows of all nodes. The demo, choir try, choir train and a node's own
// comparison all use it, so their results are comparable. Baselines that need no training are in
// package eval.
//
// Training makes passes over the rows, each like a node's local training in one round. It has no
// server step, noise or logit adjustment, since those only compensate for federation. It ends by
// the job's early-stopping rule, and keeps the pass that is best on the validation rows.
//
//	cfg := standalone.ForJob(algorithm, rounds, stop)
//	result, err := standalone.Train(ctx, cfg, params, examples)
package standalone

import (
	"cmp"
	"context"

	"choir.example/fedavg"
	"choir.example/internal/eval/stopping"
	"choir.example/internal/job/family"
	"choir.example/model"
	"choir.example/model/task"
)

// These defaults replace a job's fixed number of rounds, which says nothing about how long one node
// needs.
const (
	defaultPasses   = 200
	defaultPatience = 10
	defaultMinGain  = 1000 // millionths
)

// Config says how to train.
type Config struct {
	Network *model.Network
	Batch   int
	Pass    model.TrainConfig // of the first pass; each further pass adds 1 to the seed
	Passes  int               // at most
	Stop    stopping.Rule
	// Continue is asked after each pass, with the number of finished passes. False ends
	// the training, for example when time is up. It may be nil.
	Continue func(finished int) bool
}

// ForJob returns the configuration for a job with the given algorithm, rounds and rule for
// stopping.
func ForJob(a *fedavg.Algorithm, rounds uint64, stop stopping.Rule) Config {
	cfg := Default(a.Network)
	cfg.Batch, cfg.Pass = a.Batch, a.Local
	cfg.Pass.Epochs, cfg.Pass.LogitAdjustment = max(1, cfg.Pass.Epochs), false
	if stop.Patience > 0 {
		cfg.Passes, cfg.Stop = int(rounds), stop
	}
	cfg.Passes = max(cfg.Passes, int(rounds))
	if useful := int(family.Part(a.Network.Family()).Rounds); useful > 0 {
		cfg.Passes = min(cfg.Passes, useful)
	}
	return cfg
}

// Default returns one epoch per pass, with the default stopping rule of a job for this
// network. A network that learns by gradients also needs a batch size and a learning rate.
func Default(network *model.Network) Config {
	usual := family.Part(network.Family())
	return Config{Network: network, Batch: 1, Pass: model.TrainConfig{Epochs: 1},
		Passes: int(cmp.Or(usual.UsualRounds, defaultPasses)),
		Stop: stopping.Rule{Patience: cmp.Or(usual.Patience, defaultPatience),
			MinGain: defaultMinGain}}
}

// Examples are the training and validation data.
type Examples struct {
	X, Y   []float32
	Source model.Source // in place of X and Y; may be nil

	// Validate measures a model on the validation rows, and Task reads its sums. If Validate is
	// nil, all passes run and the last one is kept.
	Validate func(*model.Predictor) (model.Evaluation, error)
	Task     task.Task
}

// Result describes a training.
type Result struct {
	model.Training                  // of the kept pass
	BestPass       int              // number of the kept pass, from 1; 0 if none was finished
	Best           stopping.Point   // of the kept pass; it has no examples if nothing was measured
	Curve          []stopping.Point // a point for each measured pass
}

// Train trains params in place. They end as those of the kept pass, also if there is an error.
func Train(ctx context.Context, cfg Config, params []float32, from Examples) (Result, error) {
	var done Result
	trainer, err := model.NewTrainer(cfg.Network, cfg.Batch)
	if err != nil {
		return done, err
	}
	current := params
	if from.Validate != nil {
		current = append([]float32(nil), params...)
	}
	for pass := 1; pass <= cfg.Passes; pass++ {
		trained, err := from.train(ctx, trainer, current, cfg.Pass)
		if err != nil {
			return done, err
		}
		cfg.Pass.Seed++
		point, err := from.measure(cfg.Network, current, pass)
		if err != nil {
			return done, err
		}
		if done.Best.Examples == 0 || cfg.Stop.Better(from.Task, point, done.Best) {
			done.Training, done.BestPass, done.Best = trained, pass, point
			copy(params, current)
		}
		if point.Examples > 0 {
			done.Curve = append(done.Curve, point)
			if cfg.Stop.Ends(from.Task, done.Curve, uint32(pass-done.BestPass)) {
				break
			}
		}
		if cfg.Continue != nil && !cfg.Continue(pass) {
			break
		}
	}
	return done, nil
}

func (e Examples) train(
	ctx context.Context, t *model.Trainer, params []float32, cfg model.TrainConfig,
) (model.Training, error) {
	if e.Source != nil {
		return t.TrainFrom(ctx, params, e.Source, cfg)
	}
	return t.Train(ctx, params, e.X, e.Y, cfg)
}

// measure returns a point without examples if there are no validation rows.
func (e Examples) measure(n *model.Network, params []float32, pass int) (stopping.Point, error) {
	if e.Validate == nil {
		return stopping.Point{}, nil
	}
	sums, err := e.Validate(model.NewPredictor(n, params))
	if err != nil || sums.Examples == 0 {
		return stopping.Point{}, err
	}
	return stopping.PointOf(uint64(pass), 1, &sums, task.Values(e.Task, &sums)), nil
}
