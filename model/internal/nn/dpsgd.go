package nn

import (
	"context"
	"errors"
	"fmt"
	"math"

	"choir.example/internal/config/setting"
	"choir.example/internal/kernel"
)

// Private configures training with DP-SGD (Abadi et al. 2016, Algorithm 1). The privacy guarantee
// applies to a unit, which is either one example or all examples of one user. Each step samples
// some units, sums their clipped gradients and adds noise to the sum. Only the noised sum is passed
// to the `Adjust` callback, to further clipping (TrainConfig.Clip) and to the optimiser.
//
// The examples never cause training to return an error, and the data set may be empty. A unit is
// skipped if one of its targets or ids is out of range. It is also skipped if one of its inputs,
// one of its losses or its squared gradient norm is not finite.
//
// Dropout is disabled, and Training.Loss stays 0. The Epochs and Seed settings and the trainer's
// batch size are ignored. A learning rate schedule treats each step as an epoch.
type Private struct {
	Steps int
	// Clip is the maximum L2 norm of the gradient of one privacy unit (an example, or all examples
	// of a user).
	Clip float64
	// Calibrated corrects the bias that gradient clipping causes in predicted class probabilities,
	// or in the predicted mean of a regression. It does not change the bound on each example's or
	// user's gradient. It has no effect on other kinds of losses.
	Calibrated bool
	// Units lists the indices of each user's examples, so that the privacy guarantee applies to
	// whole users. No example may occur twice. If Units is nil, the guarantee applies to single
	// examples.
	Units [][]int32
	// Sample is given the number of privacy units (examples or users), and returns the indices of
	// those to use in the next step. The indices must be distinct, and there may be none. Train
	// does not modify the slice.
	Sample func(units int) []int32
	// Draw supplies the examples for each step when the data does not fit in memory. It replaces
	// the Sample and Units fields.
	//
	// Draw must sample the privacy units (examples or users) and pass their examples to the `add`
	// callback. It may call `add` several times, but must pass all examples of one unit in the same
	// call. The callback's last argument has the same format as the Units field. If Draw returns an
	// error, training stops.
	Draw func(add func(x, y []float32, units [][]int32)) error
	// Noise adds noise in place to the sum of the clipped gradients, which has one value per
	// parameter.
	Noise func(sum []float32)
	// Each step's gradient is the noised sum divided by Divisor. Divisor must be a public value,
	// not one derived from private data.
	Divisor float64
}

// validate returns an error if a field of p is out of range or incompatible with the rest of cfg.
func (p *Private) validate(cfg *TrainConfig) error {
	// Within these limits, the square of a value neither underflows nor overflows in float32.
	const lowerLimit, limit = 1e-15, 1e15
	switch {
	case p == nil:
	case p.Steps < 0:
		return fmt.Errorf("the number of private steps is %d; expected at least 0", p.Steps)
	case !(p.Clip >= lowerLimit && p.Clip <= limit):
		return fmt.Errorf("the clipping norm for private training is %v; expected %v to %v",
			p.Clip, lowerLimit, limit)
	case !(p.Divisor >= lowerLimit && p.Divisor <= limit):
		return fmt.Errorf("the gradient divisor for private training is %v; expected %v to %v",
			p.Divisor, lowerLimit, limit)
	case p.Sample == nil && p.Draw == nil || p.Noise == nil:
		return errors.New("private training requires a Noise function, and a Sample or Draw function")
	case cfg.LogitAdjustment:
		return setting.Errorf("logit_adjustment", " cannot be used with differential privacy, because "+
			"it counts the classes of all examples")
	case cfg.Negatives > 0:
		return setting.Errorf("negatives", " cannot be used with differential privacy, because the "+
			"examples in a batch share their sampled classes")
	case cfg.Redraw != nil:
		return errors.New("resampled negative items cannot be used with differential privacy, because " +
			"they depend on other examples")
	}
	return nil
}

// Unclippable returns the first trainable layer for which DP-SGD cannot clip per-example gradients,
// or nil if there is none.
func (n *Network) Unclippable() *LayerInfo {
	for i := range n.nodes {
		switch at := &n.nodes[i]; at.layer.(type) {
		case *dense, *conv, *depthwise, *scale, *embedding, *embeddingBag:
		default:
			if at.trainable() {
				return &n.Layers()[i]
			}
		}
	}
	return nil
}

// trainPrivately implements Train when cfg.Private is set.
func (t *Trainer) trainPrivately(
	ctx context.Context, params, x, y []float32, cfg *TrainConfig,
) (done Training, err error) {
	if l := t.network.Unclippable(); l != nil {
		return done, fmt.Errorf("layer %s: private training does not support %s layers; freeze the layer",
			l.Name, l.Kind)
	}
	examples, err := t.checkShapes(params, x, y)
	if err != nil {
		return done, err
	}
	if err := cfg.Validate(); err != nil {
		return done, err
	}
	if t.clipper == nil {
		t.clipper = newClipper(t.network)
	}
	if err := t.clipper.begin(params, examples, cfg.Private); err != nil {
		return done, err
	}
	t.touched = append(t.touched[:0], t.network.trained...)
	t.stepped = append(t.stepped[:0], t.touched...)
	t.optimiserState.begin(len(params), t.touched, cfg.Optimiser)
	t.saveBackup(params, cfg.Start)
	defer t.dropBackup()
	if done, err = t.privateSteps(ctx, params, x, y, cfg); err == nil {
		// Pass no examples, so that the error cannot quote private data.
		err = t.diagnose(nil, params, nil, done)
	}
	if err != nil {
		t.Reset(params, t.backup)
	}
	return done, err
}

func (t *Trainer) privateSteps(
	ctx context.Context, params, x, y []float32, cfg *TrainConfig,
) (done Training, err error) {
	p := cfg.Private
	for ; done.Steps < p.Steps; done.Steps++ {
		if err := ctx.Err(); err != nil {
			return done, fmt.Errorf("stopped after %d steps: %w", done.Steps, err)
		}
		if cfg.Pause != nil {
			cfg.Pause()
		}
		if err := t.clipper.step(t.grad, x, y, p); err != nil {
			return done, err
		}
		p.Noise(t.grad)
		t.clipper.offset.applyGain(t.grad)
		kernel.Scale(t.grad, float32(1/p.Divisor))
		t.update(params, cfg.Rate*cfg.Schedule.at(done.Steps, p.Steps, 1), done.Steps+1, cfg)
	}
	return done, nil
}

// dotError bounds the rounding error of blockDot relative to |x|·|y|. The kernels keep at least
// four partial sums, so each term in a block is rounded at most about 70 times, each time by a
// relative error of 2^-24.
const dotError = 5e-6

// blockDot returns the dot product of x and y[:len(x)]. It sums short blocks in float32 and adds
// the blocks' sums in float64.
func blockDot(x, y []float32) (sum float64) {
	const block = 256
	for ; len(x) > block; x, y = x[block:], y[block:] {
		sum += float64(kernel.Dot(x[:block], y[:block]))
	}
	return sum + float64(kernel.Dot(x, y[:len(x)]))
}

// squaredNorm returns Σ x², plus an upper bound on the amount lost to underflow. It returns +Inf if
// the squares overflow.
func squaredNorm(x []float32) float64 {
	return blockDot(x, x) + float64(len(x))*math.SmallestNonzeroFloat32
}

// clipFactor takes the squared norm of a gradient and returns the factor that scales the gradient
// down to at most the clipping norm. It returns 0 if the norm is not finite, or is so large that
// the factor would lose precision.
func clipFactor(squares, clip float64) float32 {
	if factor := min(1, clip/math.Sqrt(squares)); factor >= 0x1p-126 {
		return float32(factor)
	}
	return 0
}
