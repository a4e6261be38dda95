package fedavg

import (
	"cmp"
	"context"
	"errors"

	"choir.example/internal/encoding/raw"
	"choir.example/model"
	"choir.example/model/kernel"
)

// A Trainer is another program that has Work.Global and a node's examples. A Client calls it in
// place of choir's own training, one call at a time.
type Trainer interface {
	// Train trains the model. It then calls take with all trained parameters, part after part. They
	// are finite, and take does not keep them.
	Train(ctx context.Context, l LocalConfig,
		take func(at int, params []float32)) (steps, examples int, err error)
	// Loss is the mean loss of the model on the training examples. It is called before Train.
	Loss(ctx context.Context) (float64, error)
}

// LocalConfig says how a Trainer trains. To each gradient it adds Mu·(parameters − start) + Shift.
type LocalConfig struct {
	Epochs int
	Batch  int // 0: all examples
	Rate   float64
	Seed   uint64
	Mu     float64
	Shift  []float32 // nil for none
}

// gradientCorrection describes a strategy's TrainConfig.Adjust for trainers, which cannot call it.
type gradientCorrection struct {
	mu      float64
	shifted bool // whether it changes the gradient at the global model, too
}

// addProximalTerm adds FedProx's term to the node's loss.
func (l *Local) addProximalTerm(mu float64) {
	l.Config.Adjust, l.correction = model.Proximal(l.Global, mu), &gradientCorrection{mu: mu}
}

// externalEngine is the engine of external models. It lets the work's Trainer train.
type externalEngine struct {
	*Client
	inPlace bool      // whether training leaves the delta in local.Params, see begin
	copied  []float32 // see unaliased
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

// begin gives the client its buffers for one update. Such models may be large, so there is
// only one if the work allows it and the strategy needs nothing but the delta: the global model
// becomes the delta, and then its integers.
func (c *externalEngine) begin(w *Work) error {
	if w.Trainer == nil {
		return model.ErrExternal
	}
	needs := c.a.Strategy.Needs()
	c.inPlace = w.Spend && needs.Vectors+needs.Memory+needs.Scalars == 0
	c.local.Params = w.Global
	if !c.inPlace {
		c.local.Params = make([]float32, c.a.Size())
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

// externalChunkSize is how many parameters are turned into integers at a time, through a copy.
const externalChunkSize = 1 << 16

func (c *externalEngine) train(
	ctx context.Context, cfg model.TrainConfig,
) (done model.Training, err error) {
	l := &c.local
	local := LocalConfig{Epochs: cfg.Epochs, Batch: c.a.Batch, Rate: cfg.Rate, Seed: cfg.Seed}
	if cfg.Optimiser.Kind == "gd" {
		local.Batch = 0
	}
	if cfg.Adjust != nil {
		if l.correction == nil {
			return done, errors.New("the strategy adjusts gradients in a way that no trainer can be told")
		}
		local.Mu = l.correction.mu
		if l.correction.shifted {
			local.Shift = make([]float32, len(l.Global))
			cfg.Adjust(0, l.Global, local.Shift)
		}
	}
	done.Steps, l.Examples, err = l.work.Trainer.Train(ctx, local, func(at int, trained []float32) {
		part := l.Params[at:][:len(trained)]
		if c.inPlace {
			kernel.Axpby(part, 1, trained, -1)
		} else {
			copy(part, trained)
		}
		c.extractRunningStats(at, trained)
	})
	l.Weight = min(int64(l.Examples), l.Cap)
	return done, cmp.Or(err, c.checkRunningStats())
}
