package fedavg

import (
	"context"
	"slices"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/kernel"
	"choir.example/model"
)

// trainEngine runs a client's local training, either with choir's built-in trainer or with an
// external program. Its methods operate on the client's Local.
type trainEngine interface {
	// begin sets up the client's buffers for one update.
	begin(w *Work) error
	train(ctx context.Context, cfg model.TrainConfig) (model.Training, error)
	loss(ctx context.Context) (float64, error)
	// touchedRanges returns the parameter ranges that train may have changed.
	touchedRanges() []model.Range
	// subtract subtracts the global model from the trained parameters, which gives the delta. It
	// records in Client.changed which parameter ranges may be non-zero.
	subtract()
	// unaliased returns a version of the slice that is safe to read while the quantised update is
	// being written. It copies the slice if the two share memory.
	unaliased(part []float32) []float32
}

// nativeEngine is the trainEngine for models that choir's built-in trainer trains.
type nativeEngine struct {
	*Client
	trainer *model.Trainer
	inPlace bool // whether the quantised delta overwrites the global model; see begin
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

// begin chooses the buffer for the quantised delta. If the caller allows it (w.Spend), the delta
// overwrites the global model, which is no longer needed after training. The exception is DP-SGD in
// which each node adds a share of the noise. It writes the delta during training, and so needs a
// separate buffer.
func (c *nativeEngine) begin(w *Work) error {
	if w.Tiles != nil {
		return nil
	}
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

// global returns the global model's parameters for the network that is being trained.
func (c *nativeEngine) global() []float32 { return c.local.work.Global[:c.local.Network.Size()] }

// trainParams runs local training on the node's examples and updates params in place. The slice
// must have the same layout as the parameters of the network that is being trained.
func (c *nativeEngine) trainParams(
	ctx context.Context, params []float32, cfg model.TrainConfig, private *model.Private,
) (model.Training, error) {
	w := c.local.work
	cfg.Private = private // set here so that a strategy cannot disable DP-SGD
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

// findChanged records in c.changed the parameter ranges in which the new update may be non-zero.
// Before that, it clears the previous update from the buffers of quantised values.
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

// changedElsewhere reports whether the strategy changed any value outside the parameter ranges that
// training touched. It checks the parameters and the strategy's extra vectors. If nothing changed
// there, only the touched ranges need to be quantised, which saves more time than this check takes.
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
