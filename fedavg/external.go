package fedavg

import (
	"cmp"
	"context"
	"errors"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/kernel"
	"choir.example/internal/platform/memory"
	"choir.example/internal/tiles"
	"choir.example/model"
)

// A Trainer is an external program that trains a model in place of choir's built-in training. It
// already has the global model (Work.Global) and the node's examples. A Client never calls it
// concurrently.
type Trainer interface {
	// Train trains the model and then passes all trained parameters to the callback, in consecutive
	// chunks. The parameters must be finite. The callback does not retain the slices.
	Train(ctx context.Context, l LocalConfig,
		take func(at int, params []float32)) (steps, examples int, err error)
	// Loss returns the model's mean loss on the training examples. It is called before Train.
	Loss(ctx context.Context) (float64, error)
}

// LocalConfig configures a Trainer's local training. The trainer adds Mu·(parameters − initial
// parameters) + Shift to each gradient.
type LocalConfig struct {
	Epochs int
	Batch  int // batch size; 0 means all examples
	Rate   float64
	Seed   uint64
	Mu     float64
	Shift  []float32 // constant added to each gradient; may be nil
	Steps  int       // if not 0, the exact number of steps, which replaces Epochs
}

// gradientCorrection describes how a strategy modifies each gradient, in a form that can be passed
// to an external trainer. Built-in training uses the TrainConfig.Adjust callback for this, but an
// external program cannot call a Go function.
type gradientCorrection struct {
	mu      float64
	shifted bool // whether a constant (LocalConfig.Shift) is added to each gradient
}

// addProximalTerm adds FedProx's proximal term to the node's loss.
func (l *Local) addProximalTerm(mu float64) {
	l.Config.Adjust, l.correction = model.Proximal(l.Global, mu), &gradientCorrection{mu: mu}
}

// externalEngine is the trainEngine for external models. It delegates training to Work.Trainer.
type externalEngine struct {
	*Client
	inPlace    bool // whether train stores the delta directly in local.Params; see begin
	overwrites bool // whether train is sure to fill local.Params before anything reads it
	// stream, if not nil, rounds the trained parameters as they arrive, instead of local.Params.
	stream *tiles.Stream
	// `copied` is a reusable buffer for a copy of the values to be quantised. Without the copy,
	// quantisation would overwrite its own input.
	copied []float32
}

func (c *externalEngine) touchedRanges() []model.Range { return c.changed }

func (c *externalEngine) loss(ctx context.Context) (float64, error) {
	return c.local.work.Trainer.Loss(ctx)
}

func (c *externalEngine) subtract() {
	if !c.inPlace {
		kernel.Axpy(c.local.Params, -1, c.local.Global)
	}
}

func (c *externalEngine) unaliased(part []float32) []float32 {
	c.copied = append(c.copied[:0], part...)
	return c.copied
}

// begin sets up the client's buffers for one update. External models may be large, so begin saves
// memory by overwriting the global model, first with the delta and then with the quantised delta.
// It does so only if the caller allows it (w.Spend) and the strategy needs nothing but the delta.
func (c *externalEngine) begin(w *Work) error {
	if w.Trainer == nil {
		return model.ErrExternal
	}
	needs := c.a.Strategy.Needs()
	c.overwrites = w.Direct || c.streams(w) || w.Spend && needs.Vectors+needs.Memory+needs.Scalars == 0
	c.inPlace = c.overwrites && w.Tiles == nil
	c.local.Params = w.Global
	c.stream = nil
	if !c.inPlace && !w.Direct && !c.streams(w) {
		c.local.Params = memory.Make[float32](c.a.Size())
	}
	c.quantised = [][]int32{raw.Ints(c.local.Params)}
	for _, v := range c.local.Vectors {
		c.quantised = append(c.quantised, raw.Ints(v))
	}
	c.changed = c.changed[:0]
	for at := 0; at < c.a.Size(); at += externalChunkSize {
		c.changed = append(c.changed, model.Range{From: at, To: min(at+externalChunkSize, c.a.Size())})
	}
	return nil
}

// streams reports whether the update needs no copy of the trained parameters.
func (c *externalEngine) streams(w *Work) bool {
	return w.Tiles != nil && !w.Direct && c.a.sendsPlainDelta()
}

// externalChunkSize is the number of parameters that are copied and quantised at a time.
const externalChunkSize = 1 << 16

func (c *externalEngine) train(
	ctx context.Context, cfg model.TrainConfig,
) (done model.Training, err error) {
	l := &c.local
	local := LocalConfig{Epochs: cfg.Epochs, Batch: c.a.Batch, Rate: cfg.Rate, Seed: cfg.Seed,
		Steps: cfg.Steps}
	if cfg.Optimiser.Kind == "gd" {
		local.Batch = 0
	}
	if cfg.Adjust != nil {
		if l.correction == nil {
			return done, errors.New("the strategy adjusts gradients in a way that external trainers do " +
				"not support")
		}
		local.Mu = l.correction.mu
		if l.correction.shifted {
			local.Shift = make([]float32, len(l.Global))
			cfg.Adjust(0, l.Global, local.Shift)
		}
	}
	if w := l.work; c.streams(w) {
		c.stream = w.Tiles.NewStream(l.Global, c.rounding(0, w))
	}
	done.Steps, l.Examples, err = l.work.Trainer.Train(ctx, local, func(at int, trained []float32) {
		if c.stream != nil {
			c.stream.Write(trained)
			return
		}
		part := l.Params[at:][:len(trained)]
		if c.inPlace {
			kernel.Axpby(part, 1, trained, -1)
		} else {
			copy(part, trained)
		}
		if l.work.Tiles == nil {
			c.extractRunningStats(at, trained)
		}
	})
	l.Weight = min(int64(l.Examples), l.Cap)
	return done, cmp.Or(err, c.checkRunningStats())
}
