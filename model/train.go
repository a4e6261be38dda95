package model

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"slices"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/kernel"
	"choir.example/model/internal/families"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
)

// TrainConfig holds the settings for training. See [choir.example/model/internal/nn.TrainConfig].
type TrainConfig = nn.TrainConfig

// Training is the result of a call to Trainer.Train.
// See [choir.example/model/internal/nn.Training].
type Training = nn.Training

// Optimiser configures how gradients update the parameters. The zero value is plain SGD, which
// applies its updates during the backward pass and never stores a gradient. All other optimisers
// need an additional pass over the parameters. See [choir.example/model/internal/nn.Optimiser].
type Optimiser = nn.Optimiser

// Schedule configures how the learning rate changes during training. The zero value keeps it
// constant. See [choir.example/model/internal/nn.Schedule].
type Schedule = nn.Schedule

// Private configures differentially private training with DP-SGD (Abadi et al. 2016, Algorithm 1).
// The privacy unit is one example, or all examples of one user. Each step sums the clipped
// gradients of a sample of units. Private.Noise is applied to the sum before TrainConfig.Adjust,
// TrainConfig.Clip or the optimiser sees it.
//
// The examples never cause an error, even if there are none. A unit is skipped if it has a target
// or id that is out of range. It is also skipped if one of its inputs, one of its losses or its
// squared gradient norm is not finite.
//
// Dropout is disabled, and Training.Loss stays 0. TrainConfig.Epochs, TrainConfig.Seed and the
// trainer's batch size are ignored. A learning rate schedule treats each step as an epoch.
// See [choir.example/model/internal/nn.Private].
type Private = nn.Private

// Source streams examples in small batches, so that they need not all be in memory.
// See [choir.example/internal/job/family.Source].
type Source = family.Source

// DivergedError is the error with which a Trainer reports ErrDiverged. It records where values
// became NaN or infinite. See [choir.example/model/internal/nn.DivergedError].
type DivergedError = nn.DivergedError

// Sentinel errors from training, for use with errors.Is.
var (
	ErrEmpty    = flat.ErrEmpty
	ErrNaN      = flat.ErrNaN
	ErrDiverged = nn.ErrDiverged
)

// Trainer trains a network on batches. It owns its buffers and does not allocate during training
// steps. It is not safe for concurrent use: run one Trainer per goroutine, and one goroutine per
// core.
type Trainer struct {
	network *Network
	// The `tally` field trains models such as trees, which learn from summed counts or histograms.
	// It is nil if the whole model learns by gradient descent.
	tally     family.Tally
	gradients *nn.Trainer // nil if no part of the model is trained by gradient descent
	// cache holds data derived from the training examples, for reuse in later boosting rounds.
	// Train clears the cache when the hash of the examples (digest) changes.
	cache  family.Cache
	digest uint64
	seed   maphash.Seed
	sum    *[]int64 // buffer for a boosting round; the pointer keeps Trainer comparable
}

// NewTrainer returns a trainer for batches of the given size.
func NewTrainer(network *Network, batch int) (*Trainer, error) {
	if err := network.CheckBatch(batch); err != nil {
		return nil, fmt.Errorf("trainer: %w", err)
	}
	t := &Trainer{network: network, tally: network.compiled.Tally(1, 0), seed: maphash.MakeSeed(),
		sum: new([]int64)}
	var err error
	if net := network.compiled.Net; net != nil {
		t.gradients, err = nn.NewTrainer(net, batch)
	} else if t.tally == nil {
		return nil, ErrExternal
	}
	return t, err
}

// Train trains params in place; params must hold Network.Size() values. x holds the examples one
// after another, and y holds their targets. The last batch of an epoch is used even if it is
// incomplete.
//
// On any error, params is unchanged. An error about invalid input identifies the first example or
// target that the network cannot use. The error wraps ErrDiverged if the loss or a parameter
// becomes NaN or infinite. If ctx is cancelled, Train stops before the next step and returns ctx's
// error.
//
// If a layer counts which items occur together, Train discards its counts and recomputes them from
// x. Tree models run one boosting round per epoch and report no loss. See [Private] for how private
// training differs.
func (t *Trainer) Train(
	ctx context.Context, params, x, y []float32, cfg TrainConfig,
) (done Training, err error) {
	if t.trainsInRounds() {
		digest := 31*maphash.Bytes(t.seed, raw.Bytes(x)) + maphash.Bytes(t.seed, raw.Bytes(y))
		if digest != t.digest {
			t.cache, t.digest = family.Cache{}, digest
		}
	}
	return t.TrainAgain(ctx, params, x, y, cfg)
}

// TrainAgain is like Train, but x and y must hold the same values as in the last call of Train, if
// there was one. Tree models then need not check whether the examples have changed.
func (t *Trainer) TrainAgain(
	ctx context.Context, params, x, y []float32, cfg TrainConfig,
) (Training, error) {
	if t.tally == nil {
		return t.gradients.Train(ctx, params, x, y, cfg)
	}
	return t.trainWithTally(ctx, params, cfg,
		func() ([]int32, error) { return t.tally.Contribute(params, x, y, &t.cache) },
		func(trained []float32) (Training, error) { return t.gradients.Train(ctx, trained, x, y, cfg) })
}

// TrainFrom is like Train but reads examples from a Source. The result is bit-identical to Train's
// if the source shuffles all examples with rng.Shuffle. Private training gets its examples from
// Private.Draw instead.
func (t *Trainer) TrainFrom(
	ctx context.Context, params []float32, from Source, cfg TrainConfig,
) (Training, error) {
	train := func(params []float32) (Training, error) {
		return t.gradients.TrainFrom(ctx, params, from, cfg)
	}
	if t.tally == nil {
		return train(params)
	}
	return t.trainWithTally(ctx, params, cfg,
		func() ([]int32, error) { return t.tally.ContributeFrom(params, from, &t.cache) }, train)
}

// trainsInRounds reports whether the model learns in several rounds without gradient descent, as
// boosted trees do. Each such round sums counts or histograms over the examples, and updates the
// model from the sums.
func (t *Trainer) trainsInRounds() bool {
	return t.gradients == nil && t.network.compiled.Part.Rounds != 1
}

// trainWithTally trains a model that learns at least partly from a tally, which is a vector of
// summed counts or histograms.
func (t *Trainer) trainWithTally(
	ctx context.Context, params []float32, cfg TrainConfig,
	contribute func() ([]int32, error), train func(trained []float32) (Training, error),
) (done Training, err error) {
	if len(params) != t.network.Size() {
		return done, fmt.Errorf("train: got %d parameters; expected %d", len(params), t.network.Size())
	}
	if cfg.Private != nil {
		return done, fmt.Errorf("train: %w", t.network.CheckPrivate())
	}
	if t.trainsInRounds() {
		return t.runTallyRounds(ctx, params, cfg, contribute)
	}
	vector, err := contribute()
	if err == nil && t.gradients != nil {
		done, err = train(params[:t.network.Trained().Size()])
	}
	if err == nil {
		families.Advance(t.tally, params, vector)
	}
	return done, err
}

// runTallyRounds trains a model such as boosted trees, with one round per epoch. Each round sums
// counts or histograms over the examples, and updates params from the sums.
func (t *Trainer) runTallyRounds(
	ctx context.Context, params []float32, cfg TrainConfig, contribute func() ([]int32, error),
) (done Training, err error) {
	var before []float32
	if cfg.Epochs > 1 { // an error in the first round changes nothing
		before = slices.Clone(params)
	}
	for ; done.Steps < max(cfg.Epochs, 1); done.Steps++ {
		if cfg.Pause != nil {
			cfg.Pause()
		}
		vector, err := contribute()
		if err := cmp.Or(ctx.Err(), err); err != nil {
			copy(params, before)
			return Training{}, err
		}
		sum := slices.Grow((*t.sum)[:0], len(vector))[:len(vector)]
		*t.sum = sum
		clear(sum)
		kernel.AddScaled(sum, vector, 1)
		t.tally.Advance(params, sum)
	}
	return done, nil
}

// Loss returns the mean loss of params on the examples, without dropout. It modifies neither params
// nor the examples. For invalid input it returns the same errors as Train.
func (t *Trainer) Loss(params, x, y []float32) (float64, error) {
	if t.tally != nil {
		return 0, errNoLoss
	}
	return t.gradients.Loss(params, x, y)
}

// LossFrom is like Loss but reads examples from a Source.
func (t *Trainer) LossFrom(params []float32, from Source) (float64, error) {
	if t.tally != nil {
		return 0, errNoLoss
	}
	return t.gradients.LossFrom(params, from)
}

var errNoLoss = errors.New(
	"loss: counts models and tree models have no training loss; create a Trainer for " +
		"Network.Trained instead")

// Touched returns, in order, the parameter ranges that the last call to Train may have changed. The
// ranges exclude frozen layers, and embedding rows that no example used. The result is valid until
// the next call. It is nil for models without gradients, such as trees.
func (t *Trainer) Touched() []Range {
	if t.gradients == nil {
		return nil
	}
	return t.gradients.Touched()
}

// Reset undoes the last call to Train. The slice `global` must hold the values that `params` had
// before that call. Reset copies back only the parameters that may have changed (see
// [Trainer.Touched]).
func (t *Trainer) Reset(params, global []float32) {
	if t.gradients != nil {
		t.gradients.Reset(params, global)
	}
}

// CheckBatch returns an error if a Trainer would need too much memory for batches of this size.
func (n *Network) CheckBatch(rows int) error {
	if n.compiled.Net == nil {
		return nn.CheckRows(rows, max(n.Inputs(), n.Outputs()))
	}
	return n.compiled.Net.CheckBatch(rows)
}

// CheckLogitAdjustment returns an error if the network's loss does not support logit adjustment,
// which requires one output per class.
func (n *Network) CheckLogitAdjustment() error { return n.compiled.Spec.CheckLogitAdjustment() }

// CheckNegatives returns an error if the network does not support negative sampling
// (TrainConfig.Negatives).
func (n *Network) CheckNegatives() error {
	if n.compiled.Net == nil || n.trained != n {
		return nn.ErrNegatives
	}
	return n.compiled.Net.CheckNegatives()
}

// CheckPrivate returns an error that names the first layer that private training does not support.
func (n *Network) CheckPrivate() error {
	return capability.Check(n.compiled.Part, capability.Part{Name: "private training",
		Needs:   capability.ExampleGradients,
		Instead: "train without differential privacy"})
}

// Proximal returns FedProx's proximal term (Li et al. 2020, §3.2), for use as TrainConfig.Adjust.
// It adds mu·(params − global) to the gradient, which pulls the parameters towards the global ones.
// The returned function keeps a reference to the `global` slice, but does not modify it.
func Proximal(global []float32, mu float64) func(at int, params, grad []float32) {
	return nn.Proximal(global, mu)
}

// DrawNegatives samples negative items for a recommender's training examples (x). Each example has
// `width` columns, and the column at index `chosen` holds the item that the user chose.
// DrawNegatives fills the later columns with other items, sampled uniformly. The losses "bpr" and
// "sampled-softmax" rank the chosen item above these negatives.
//
// `items` is the total number of items, and must be at least two. Call DrawNegatives before each
// epoch, from TrainConfig.Redraw.
func DrawNegatives(x []float32, width, chosen, items int, rng *rand.Rand) {
	nn.DrawNegatives(x, width, chosen, items, rng)
}
