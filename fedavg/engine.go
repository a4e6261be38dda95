package fedavg

import (
	"context"
	"slices"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
	"choir.example/model/kernel"
)

// trainEngine computes a client's gradients: choir's own trainer, or another program. Its methods
// work on the client's Local.
type trainEngine interface {
	// begin gives the client its buffers for one update.
	begin(w *Work) error
	train(ctx context.Context, cfg model.TrainConfig) (model.Training, error)
	loss(ctx context.Context) (float64, error)
	// touchedRanges returns the parts of the parameters that train may have changed.
	touchedRanges() []model.Range
	// subtract turns the trained parameters into the delta, and sets the client's changed.
	subtract()
	// unaliased returns a part of a vector in memory that its integers do not share.
	unaliased(part []float32) []float32
}

// nativeEngine is the engine of models that choir trains by itself.
type nativeEngine struct {
	*Client
	trainer *model.Trainer
	inPlace bool // see begin
}

func newNativeEngine(c *Client, trainer *model.Trainer) trainEngine {
	c.local.Params = make([]float32, c.a.Size())
	c.quantised = [][]int32{nil}
	for range c.local.Vectors {
		c.quantised = append(c.quantised, make([]int32, c.a.Size()))
	}
	n := &nativeEngine{Client: c, trainer: trainer}
	if c.a.Network.Frozen() > 0 {
		return &frozenEngine{nativeEngine: n}
	}
	return n
}

// begin finds memory for the delta's integers. If the work allows it, they take the place of the
// global model, which nobody reads after subtract. Shared noise writes them during the training.
func (c *nativeEngine) begin(w *Work) error {
	spent := c.inPlace
	if c.inPlace = w.Spend && !mechanism.SharesNoise(c.a.Privacy); c.inPlace {
		c.quantised[0] = nil
	} else if spent || c.quantised[0] == nil {
		c.quantised[0] = make([]int32, c.a.Size())
	}
	return nil
}

func (c *nativeEngine) touchedRanges() []model.Range     { return c.trainer.Touched() }
func (*nativeEngine) unaliased(part []float32) []float32 { return part }

func (c *nativeEngine) train(ctx context.Context, cfg model.TrainConfig) (model.Training, error) {
	return c.trainParams(ctx, c.local.Params, cfg, c.local.work.Private)
}

// global returns the received parameters of the network that the trainer runs.
func (c *nativeEngine) global() []float32 { return c.local.work.Global[:c.local.Network.Size()] }

// trainParams trains that network's parameters.
func (c *nativeEngine) trainParams(
	ctx context.Context, params []float32, cfg model.TrainConfig, private *model.Private,
) (model.Training, error) {
	w := c.local.work
	cfg.Private = private // no strategy can leave it out
	cfg.Start = c.global()
	if w.Source != nil {
		return c.trainer.TrainFrom(ctx, params, w.Source, cfg)
	}
	return c.trainer.Train(ctx, params, w.X, w.Y, cfg)
}

func (c *nativeEngine) loss(context.Context) (float64, error) {
	if from := c.local.work.Source; from != nil {
		return c.trainer.LossFrom(c.global(), from)
	}
	return c.trainer.Loss(c.global(), c.local.work.X, c.local.work.Y)
}

func (c *nativeEngine) subtract() {
	c.findChanged()
	for _, r := range c.changed {
		kernel.Axpy(c.local.Params[r.From:r.To], -1, c.local.Global[r.From:r.To])
	}
	if c.inPlace {
		c.quantised[0] = raw.Ints(c.local.Global)
		clear(c.quantised[0])
	}
}

// findChanged finds the parts that changed, and zeroes the update's vectors.
func (c *nativeEngine) findChanged() {
	for _, q := range c.quantised {
		for _, r := range c.changed {
			if q != nil {
				clear(q[r.From:r.To])
			}
		}
	}
	c.changed = append(c.changed[:0], c.local.Touched()...)
	if c.changedElsewhere() {
		c.changed = append(c.changed[:0], model.Range{From: 0, To: len(c.local.Params)})
	}
}

// changedElsewhere reports whether the strategy wrote where training did not. Looking costs less
// than quantising zeros.
func (c *nativeEngine) changedElsewhere() bool {
	l, at := &c.local, 0
	same := func(to int) bool {
		for _, v := range l.Vectors {
			if slices.ContainsFunc(v[at:to], func(x float32) bool { return x != 0 }) {
				return false
			}
		}
		return slices.Equal(l.Params[at:to], l.Global[at:to])
	}
	for _, r := range c.changed {
		if !same(r.From) {
			return true
		}
		at = r.To
	}
	return !same(len(l.Params))
}
