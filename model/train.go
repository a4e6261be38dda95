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
	"choir.example/model/internal/families"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
)

// TrainConfig says how to train.
type TrainConfig = nn.TrainConfig

// Training is the result of a training.
type Training = nn.Training

// Optimiser says how a gradient becomes a step. The zero value is plain SGD, which takes its steps
// during the backward pass and never stores a gradient. All others cost an additional pass over the
// parameters.
type Optimiser = nn.Optimiser

// Schedule says how the learning rate changes during training. The zero value keeps it constant.
type Schedule = nn.Schedule

// Private turns a training into DP-SGD (Abadi et al. 2016, Algorithm 1). A unit is what it hides:
// an example, or all examples of a user. Each step sums the clipped gradients of a sample of units.
// Adjust, TrainConfig.Clip and the optimiser see this sum only after Noise.
//
// No error depends on the examples, and there may be none. A unit adds nothing if one of its
// targets or ids is out of range, or if an input, a loss or its squared norm is not finite.
//
// Dropout is off, and Training.Loss stays 0. Epochs, Seed and the trainer's batch size are ignored.
// A schedule counts each step as an epoch.
type Private = nn.Private

// Source hands out examples a few at a time, so that they need not all be in memory.
type Source = family.Source

// DivergedError is a Trainer's ErrDiverged. It says where numbers stopped being finite.
type DivergedError = nn.DivergedError

// Errors of training that callers may test for.
var (
	ErrEmpty    = flat.ErrEmpty
	ErrTarget   = nn.ErrTarget
	ErrID       = nn.ErrID // about an id that is not in its table
	ErrNaN      = flat.ErrNaN
	ErrDiverged = nn.ErrDiverged
)

// Trainer trains a network on batches. It owns its buffers and allocates nothing during steps. It
// is not for concurrent use: run one Trainer in each goroutine, and one goroutine on each core.
type Trainer struct {
	network   *Network
	tally     family.Tally // nil if everything learns by gradients
	gradients *nn.Trainer  // nil if nothing does
	cache     family.Cache // of the examples with this digest
	digest    uint64
	seed      maphash.Seed
}

// NewTrainer returns a trainer for batches of the given size.
func NewTrainer(network *Network, batch int) (*Trainer, error) {
	if err := network.CheckBatch(batch); err != nil {
		return nil, fmt.Errorf("trainer: %w", err)
	}
	t := &Trainer{network: network, tally: network.compiled.Tally(1, 0), seed: maphash.MakeSeed()}
	var err error
	if net := network.compiled.Net; net != nil {
		t.gradients, err = nn.NewTrainer(net, batch)
	} else if t.tally == nil {
		return nil, ErrExternal
	}
	return t, err
}

// Train trains params, as many as the network's Size, in place. x holds the examples one after the
// other, and y their targets. The last, smaller batch of an epoch is used as well. On any error
// params are unchanged. An error names the first example or target that the network cannot use. It
// wraps ErrDiverged if the loss or a parameter becomes NaN or infinite. If ctx ends, Train stops
// before the next step and returns ctx's error. Counts become those of these examples.
// Trees take a round in each epoch, and report no loss. Private says what differs in private training.
func (t *Trainer) Train(
	ctx context.Context, params, x, y []float32, cfg TrainConfig,
) (done Training, err error) {
	if t.tally == nil {
		return t.gradients.Train(ctx, params, x, y, cfg)
	}
	if t.trainsInRounds() {
		digest := 31*maphash.Bytes(t.seed, raw.Bytes(x)) + maphash.Bytes(t.seed, raw.Bytes(y))
		if digest != t.digest {
			t.cache, t.digest = family.Cache{}, digest
		}
	}
	return t.trainWithTally(ctx, params, cfg,
		func() ([]int32, error) { return t.tally.Contribute(params, x, y, &t.cache) },
		func(trained []float32) (Training, error) { return t.gradients.Train(ctx, trained, x, y, cfg) })
}

// TrainFrom is Train for the examples of a source. It gives the same bits if the source shuffles
// all examples with rng.Shuffle. A private training gets its examples from Private.Draw instead.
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

// trainsInRounds reports whether each epoch is a round of the tally.
func (t *Trainer) trainsInRounds() bool {
	return t.gradients == nil && t.network.compiled.Part.Rounds != 1
}

// trainWithTally trains a model that has a tally.
func (t *Trainer) trainWithTally(
	ctx context.Context, params []float32, cfg TrainConfig,
	contribute func() ([]int32, error), train func(trained []float32) (Training, error),
) (done Training, err error) {
	if len(params) != t.network.Size() {
		return done, fmt.Errorf("train: %d parameters, want %d", len(params), t.network.Size())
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

// runTallyRounds takes a round of the tally for each epoch.
func (t *Trainer) runTallyRounds(
	ctx context.Context, params []float32, cfg TrainConfig, contribute func() ([]int32, error),
) (done Training, err error) {
	before := slices.Clone(params)
	for ; done.Steps < max(cfg.Epochs, 1); done.Steps++ {
		if cfg.Pause != nil {
			cfg.Pause()
		}
		vector, err := contribute()
		if err := cmp.Or(ctx.Err(), err); err != nil {
			copy(params, before)
			return Training{}, err
		}
		families.Advance(t.tally, params, vector)
	}
	return done, nil
}

// Loss is the mean loss of params on examples, without dropout and without a step. It changes
// neither, and returns the same errors as Train for invalid input.
func (t *Trainer) Loss(params, x, y []float32) (float64, error) {
	if t.tally != nil {
		return 0, errNoLoss
	}
	return t.gradients.Loss(params, x, y)
}

// LossFrom is Loss for the examples of a source.
func (t *Trainer) LossFrom(params []float32, from Source) (float64, error) {
	if t.tally != nil {
		return 0, errNoLoss
	}
	return t.gradients.LossFrom(params, from)
}

var errNoLoss = errors.New(
	"loss: counts and trees take no steps on batches; use a trainer of Network.Trained")

// Touched returns the ranges of the parameters that the last Train may have changed, in order:
// everything except frozen layers and the embedding rows that no example read. It is valid until
// the next call.
func (t *Trainer) Touched() []Range {
	if t.gradients == nil {
		return nil
	}
	return t.gradients.Touched()
}

// Reset undoes the last Train: it copies the touched parameters from global, to which params was
// equal before.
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

// CheckLogitAdjustment returns an error if the network's loss has no class for each output.
func (n *Network) CheckLogitAdjustment() error { return n.compiled.Spec.CheckLogitAdjustment() }

// CheckNegatives returns an error if the network cannot train with TrainConfig.Negatives.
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
		Instead: "train without it"})
}

// Proximal returns FedProx's term (Li et al. 2020, §3.2) for TrainConfig.Adjust: it pulls
// parameters back to the global ones by mu times their distance. It keeps global and only reads it.
func Proximal(global []float32, mu float64) func(at int, params, grad []float32) {
	return nn.Proximal(global, mu)
}

// DrawNegatives fills the columns behind the chosen item of each example with other items, drawn
// uniformly. The losses bpr and sampled-softmax rank the chosen item above them. width is the
// number of columns, chosen the column of the chosen item, and items the number of items, at least
// two. Call it before each epoch, from TrainConfig.Redraw.
func DrawNegatives(x []float32, width, chosen, items int, rng *rand.Rand) {
	nn.DrawNegatives(x, width, chosen, items, rng)
}
