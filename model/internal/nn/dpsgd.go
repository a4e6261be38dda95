package nn

import (
	"context"
	"errors"
	"fmt"
	"math"

	"choir.example/internal/config/setting"
	"choir.example/model/kernel"
)

// Private turns a training into DP-SGD (Abadi et al. 2016, Algorithm 1). A unit is what it hides:
// an example, or all examples of a user. Each step sums the clipped gradients of a sample of units.
// Adjust, TrainConfig.Clip and the optimiser see this sum only after Noise.
//
// No error depends on the examples, and there may be none. A unit adds nothing if one of its
// targets or ids is out of range, or if an input, a loss or its squared norm is not finite.
//
// Dropout is off, and Training.Loss stays 0. Epochs, Seed and the trainer's batch size are ignored.
// A schedule counts each step as an epoch.
type Private struct {
	Steps int
	Clip  float64 // largest L2 norm of a unit's gradient, which is the sum over its examples
	// Calibrated keeps clipping from biasing the probability of a class, or the mean of a number.
	// The bound of a unit's gradient is the same. Other losses ignore it.
	Calibrated bool
	// Units lists the examples of each user; no example may occur twice. If it is nil, each example
	// is a unit.
	Units [][]int32
	// Sample returns the distinct units of the next step, possibly none. Train only reads them.
	Sample func(units int) []int32
	// Draw replaces Sample, Units and the examples, if these do not fit into memory. It samples the
	// units of the next step and passes them to add, some whole units at a time; units is as Units.
	// An error of Draw ends the training.
	Draw func(add func(x, y []float32, units [][]int32)) error
	// Noise changes the sum of the clipped gradients, a value for every parameter, in place.
	Noise   func(sum []float32)
	Divisor float64 // public; the step's gradient is sum/Divisor
}

// validate returns an error if p is out of range, or does not go with the rest of cfg.
func (p *Private) validate(cfg *TrainConfig) error {
	const lowerLimit, limit = 1e-15, 1e15 // squares stay normal float32s
	switch {
	case p == nil:
	case p.Steps < 0:
		return fmt.Errorf("%d private steps, want at least 0", p.Steps)
	case !(p.Clip >= lowerLimit && p.Clip <= limit):
		return fmt.Errorf("private clip %v, want %v to %v", p.Clip, lowerLimit, limit)
	case !(p.Divisor >= lowerLimit && p.Divisor <= limit):
		return fmt.Errorf("private divisor %v, want %v to %v", p.Divisor, lowerLimit, limit)
	case p.Sample == nil && p.Draw == nil || p.Noise == nil:
		return errors.New("private training needs Sample and Noise")
	case cfg.LogitAdjustment:
		return setting.Errorf("logit_adjustment", " cannot be private: it counts all examples' classes")
	case cfg.Negatives > 0:
		return setting.Errorf("negatives", " cannot be private: examples share their classes")
	case cfg.Redraw != nil:
		return errors.New("redrawn negative items cannot be private: they depend on other examples")
	}
	return nil
}

// Unclippable returns the first trained layer whose gradients private training cannot clip, or nil.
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

// trainPrivately is Train with cfg.Private.
func (t *Trainer) trainPrivately(
	ctx context.Context, params, x, y []float32, cfg *TrainConfig,
) (done Training, err error) {
	if l := t.network.Unclippable(); l != nil {
		return done, fmt.Errorf("layer %s: private training does not support %s; freeze the layer",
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
		err = t.diagnose(nil, params, nil, done) // without the examples, which it would quote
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

// dotError bounds the error of blockDot as a share of |x|·|y|. Kernels keep at least four partial
// sums, so a term of a block is rounded some 70 times at most, by 2^-24 each.
const dotError = 5e-6

// blockDot is Σ x·y over the length of x: in float32 within short blocks, in float64 between them.
func blockDot(x, y []float32) (sum float64) {
	const block = 256
	for ; len(x) > block; x, y = x[block:], y[block:] {
		sum += float64(kernel.Dot(x[:block], y[:block]))
	}
	return sum + float64(kernel.Dot(x, y[:len(x)]))
}

// squaredNorm is Σ x², plus the most that underflow can lose. It is infinite if squares overflow.
func squaredNorm(x []float32) float64 {
	return blockDot(x, x) + float64(len(x))*math.SmallestNonzeroFloat32
}

// clipFactor scales a gradient with the given squared norm to at most clip. It is 0 if the norm is
// not finite, or so large that the factor would lose digits.
func clipFactor(squares, clip float64) float32 {
	if factor := min(1, clip/math.Sqrt(squares)); factor >= 0x1p-126 {
		return float32(factor)
	}
	return 0
}
