// Package standalone trains a model without federation: a local model on one node's rows, or a
// pooled model on the rows of all nodes. It is used by the demo, by `choir try` and `choir train`,
// and for the nodes' own local models, so all their results are comparable. Baselines that need no
// training are in package eval.
//
// Training consists of passes over the rows. Each pass is like a node's local training in one
// round. It omits the server step, noise and logit adjustment, which only federated training needs.
// Training ends according to the job's early stopping rule, and keeps the parameters from the pass
// that is best on the validation rows.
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

// These are the early stopping defaults for a job that has a fixed number of rounds. That number
// does not limit the passes, because training without federation may need many more or many fewer
// passes over the data than the job has rounds.
const (
	defaultPasses   = 200
	defaultPatience = 10
	defaultMinGain  = 1000 // in millionths
)

// Config holds the settings for Train.
type Config struct {
	Network *model.Network
	Batch   int
	// Pass holds the training settings for the first pass over the data. Each later pass uses the
	// same settings with the next seed.
	Pass   model.TrainConfig
	Passes int // maximum number of passes
	Stop   stopping.Rule
	// Continue is called after each pass with the number of finished passes. Training stops if it
	// returns false, for example when a time limit is reached. It may be nil.
	Continue func(finished int) bool
}

// ForJob returns the configuration for a job with the given algorithm, number of rounds and early
// stopping rule.
func ForJob(a *fedavg.Algorithm, rounds uint64, stop stopping.Rule) Config {
	cfg := Default(a.Network)
	cfg.Batch, cfg.Pass = a.Batch, a.Local
	cfg.Pass.Epochs, cfg.Pass.LogitAdjustment = max(1, cfg.Pass.Epochs), false
	cfg.Pass.Steps = 0 // local.steps limits client drift, and would only weaken a model trained alone
	if stop.Patience > 0 {
		stop.LossFirst = cfg.Stop.LossFirst // it depends on the network
		cfg.Passes, cfg.Stop = int(rounds), stop
	}
	cfg.Passes = max(cfg.Passes, int(rounds))
	if useful := int(family.Part(a.Network.Family()).Rounds); useful > 0 {
		cfg.Passes = min(cfg.Passes, useful)
	}
	return cfg
}

// Default returns a configuration with one epoch per pass and the default early stopping rule for
// the network's model family. For a network trained by gradient descent, the caller must also set
// the batch size and the learning rate.
func Default(network *model.Network) Config {
	usual := family.Part(network.Family())
	return Config{Network: network, Batch: 1, Pass: model.TrainConfig{Epochs: 1},
		Passes: int(cmp.Or(usual.DefaultRounds, defaultPasses)),
		Stop: stopping.Rule{Patience: cmp.Or(usual.Patience, defaultPatience),
			MinGain: defaultMinGain, LossFirst: network.Spec().Layers[0].Tails > 0}}
}

// Examples are the training and validation data.
type Examples struct {
	X, Y   []float32
	Source model.Source // if not nil, used instead of X and Y

	// Validate evaluates a model on the validation rows. The Task field turns the result into
	// metrics. If Validate is nil, training runs all passes and keeps the parameters of the last
	// one.
	//
	// The predictor is valid only during the call, and is not safe for concurrent use. For trees it
	// keeps four bytes per predicted output, so that the next pass adds only the new tree. This saves
	// time if every call predicts the same batches in the same order.
	Validate func(task.Predictor) (model.Evaluation, error)
	// OwnCache gives Validate a predictor that keeps nothing. A caller with a memory limit sets it,
	// and uses family.Incremental itself.
	OwnCache bool
	Task     task.Task
}

// Result is the outcome of Train. The best pass is the one whose parameters are kept.
type Result struct {
	model.Training     // training statistics of the best pass
	BestPass       int // number of the best pass, from 1; 0 if no pass finished
	// Best holds the validation metrics of the best pass. Best.Examples is 0 if there were no
	// validation rows.
	Best  stopping.Point
	Curve []stopping.Point // metrics of every evaluated pass
}

// Train trains params in place. On return, params holds the parameters from the best pass, even if
// there is an error.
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
	var predictions family.Cache
	for pass := 1; pass <= cfg.Passes; pass++ {
		trained, err := from.train(ctx, trainer, current, cfg.Pass)
		if err != nil {
			return done, err
		}
		cfg.Pass.Seed++
		point, err := from.measure(cfg.Network, current, pass, &predictions)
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
	return t.TrainAgain(ctx, params, e.X, e.Y, cfg)
}

// measure evaluates params on the validation rows. It returns the zero Point if there are none.
func (e Examples) measure(
	n *model.Network, params []float32, pass int, predictions *family.Cache,
) (stopping.Point, error) {
	if e.Validate == nil {
		return stopping.Point{}, nil
	}
	p := family.Of(n.Family()).Predictor(params)
	if growing, ok := p.(family.Incremental); ok && !e.OwnCache {
		p = growing.WithCache(predictions)
	}
	sums, err := e.Validate(p)
	if err != nil || sums.Examples == 0 {
		return stopping.Point{}, err
	}
	return stopping.PointOf(uint64(pass), 1, &sums, task.Values(e.Task, &sums)), nil
}
