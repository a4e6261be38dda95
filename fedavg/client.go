package fedavg

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/encoding/codec"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/kernel"
	"choir.example/internal/tiles"
	"choir.example/model"
)

// Client is the node side of an Algorithm. It computes an update from the global model and the
// node's examples. It reuses its buffers and is not safe for concurrent use. A simulation runs one
// Client per core and uses each for many nodes in turn.
type Client struct {
	a *Algorithm
	// The `round` field holds the algorithm as configured for the latest update, with that update's
	// quantisation step sizes.
	round     *Algorithm
	trainable trainableRanges
	engine    trainEngine
	// `learner` is the training method that produced the latest update.
	learner   learner
	local     Local
	quantised [][]int32     // the update's vectors
	changed   []model.Range // parameter ranges in which the last update may be non-zero
	scalars   []int64
	// runningStats holds the model's running statistics, such as those of BatchNorm, after local
	// training.
	runningStats []float64
	saturated    int
}

// NewClient returns a client for the algorithm. The client keeps a reference to the algorithm but
// does not modify it.
func NewClient(a *Algorithm) (*Client, error) {
	if err := a.Check(); err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	needs := a.Strategy.Needs()
	c := &Client{a: a, learner: gradientLearner{a}, scalars: make([]int64, a.scalarsLen()),
		runningStats: make([]float64, a.scalarCount()-needs.Scalars)}
	c.trainable = a.trainable(a.Network.Size())
	c.local = Local{
		Network: a.trainedNetwork(), Memory: a.FirstMemory(), Vectors: a.zeros(needs.Vectors),
		Scalars: make([]float64, needs.Scalars), client: c,
	}
	trainer, err := model.NewTrainer(a.trainedNetwork(), a.Batch)
	switch {
	case errors.Is(err, model.ErrExternal):
		c.engine = &externalEngine{Client: c}
	case err != nil:
		return nil, fmt.Errorf("client: %w", err)
	default:
		c.engine = newNativeEngine(c, trainer)
	}
	return c, nil
}

// Work is one node's input for one round. The client does not modify it, except as described for
// the fields Cache and Spend.
type Work struct {
	Global []float32   // parameters of the global model
	Shared [][]float32 // the shared part of the server's state, as Algorithm.Shared returns it
	// Memory is the strategy state that the node saved after its last accepted update. It is nil if
	// there was none.
	Memory [][]float32
	X, Y   []float32 // the node's examples
	// Source, if not nil, replaces X and Y. It streams examples that do not fit in memory.
	Source model.Source
	Seed   uint64      // random seed for this node and round
	Round  uint64      // training round number, starting at 1
	Steps  []int32     // the adaptive codec's step sizes for this round; see Algorithm.At
	Tiles  *tiles.Plan // the round's tiles, or nil; see Algorithm.InTiles
	Epochs int         // if not 0, overrides the algorithm's number of epochs, but not local.steps
	Pause  func()      // called before each training step
	Cache  *Cache      // optional cache for X and Y; the client modifies it

	Private  *model.Private // DP-SGD settings; nil for non-private training
	Examples int            // for DP-SGD, a noisy example count that replaces the exact count

	Trainer Trainer // trains an external model; used instead of X and Y
	// Direct means that the update lacks its tiles, because the Trainer or Client.AddTo adds the delta
	// straight to a sum; see Algorithm.AllowsDirect and Sum.AddDirect.
	Direct bool
	// Spend allows Client.Update to overwrite Work.Global, which saves one model-sized buffer.
	//
	// In one case, training then also overwrites Local.Global and Local.Params: when the model is
	// external and the strategy uses no extra vectors, scalars or per-node memory. Such a strategy
	// must not read these two fields after it calls Local.Train.
	Spend bool
}

// Cache holds results that speed up later rounds, such as each example's current score for tree
// models. Keep one Cache with a node's examples, and discard it when the examples change. The zero
// value is an empty cache. See [choir.example/internal/job/family.Cache].
type Cache = family.Cache

// Update trains the model and returns the quantised result, with empty Evaluations. The client owns
// the update, which is valid until the next call. The error is model.ErrDiverged if training or the
// strategy produces values that are not finite.
func (c *Client) Update(ctx context.Context, w Work) (*Update, error) {
	defer func() { w = Work{} }() // let the examples be garbage-collected
	if err := c.begin(ctx, &w); err != nil {
		return nil, err
	}
	if err := c.a.CheckSteps(w.Steps); err != nil {
		return nil, err
	}
	c.round = c.a.InTiles(w.Tiles).At(w.Steps)
	c.learner = c.a.learner(w.Round)
	u, err := c.learner.clientUpdate(c, &w)
	if err != nil {
		return nil, err
	}
	shape := c.a.InTiles(w.Tiles).ShapeIn(w.Round)
	u.Sparse, u.Coded, u.Bits = shape.Sparse, shape.Coded, shape.Bits
	return u, nil
}

// Memory returns the node's strategy state after the last call to Update. The client owns the
// result, which is valid until the next call.
//
// The caller must copy this new state, and keep the old state too. If the round closes with this
// update included, the caller must save the new state and pass it as Work.Memory in the next round.
// Otherwise the old state still applies. This ensures that a late or abandoned update affects
// neither the node's state nor the server's.
func (c *Client) Memory() [][]float32 { return c.local.Memory }

// Saturated returns the number of coordinates in the last Update that were outside the grid's range
// and were clamped to it.
func (c *Client) Saturated() int { return c.saturated }

// Changed returns the parameter ranges in which the last update may be non-zero. Pass them to
// Sum.AddWithin. The ranges cover all parameters except the embedding rows that the node's examples
// do not use. The client owns the result, which is valid until the next call.
func (c *Client) Changed() []model.Range { return c.learner.changed(c) }

// Personal returns the parameters of the node's personal model, which is derived from the global
// model. If the strategy implements the [Personal] interface, the strategy first adapts the global
// model. The model is then fine-tuned on the node's examples for the given number of epochs. The
// client owns the result, which is valid until the next call.
func (c *Client) Personal(ctx context.Context, w Work, epochs int) ([]float32, error) {
	if err := c.begin(ctx, &w); err != nil {
		return nil, err
	}
	l := &c.local
	copy(l.Params, l.Global)
	if own, ok := c.a.Strategy.(Personal); ok {
		if err := own.Personal(l); err != nil {
			return nil, err
		}
	}
	if epochs > 0 {
		// Turn off logit adjustment, which would treat all classes as equally frequent. A personal
		// model should learn the node's own class frequencies.
		l.Config.Epochs, l.Config.Steps, l.Config.LogitAdjustment = epochs, 0, false
		if _, err := l.Train(); err != nil {
			return nil, err
		}
	}
	return c.trainable.merged(w.Global, l.Params), nil
}

// begin validates a node's input, and prepares the Local struct that is passed to the strategy.
func (c *Client) begin(ctx context.Context, w *Work) error {
	l, needs := &c.local, c.a.Strategy.Needs()
	if err := c.engine.begin(w); err != nil {
		return err
	}
	if len(w.Global) != c.a.Network.Size() || len(w.Shared) != needs.Shared || w.Memory != nil &&
		len(w.Memory) != needs.Memory {
		return fmt.Errorf("the round's input has %d parameters, %d shared state vectors and %d node "+
			"state vectors; expected %d, %d and %d",
			len(w.Global), len(w.Shared), len(w.Memory),
			c.a.Network.Size(), needs.Shared, needs.Memory)
	}
	for _, v := range slices.Concat(w.Shared, w.Memory) {
		if len(v) != len(l.Params) {
			return fmt.Errorf("a state vector has length %d, but the model has %d parameters",
				len(v), len(l.Params))
		}
	}
	for i, m := range l.Memory {
		if w.Memory == nil {
			clear(m)
		} else {
			copy(m, w.Memory[i])
		}
	}
	for _, v := range l.Vectors {
		clear(v)
	}
	clear(l.Scalars)
	l.Global, l.Shared, l.work = c.trainable.extract(w.Global), w.Shared, w
	l.Scale, l.Examples, l.Epochs, l.Config = 1, len(w.X)/c.a.Network.Inputs(), c.a.Local.Epochs,
		c.a.Local
	if w.Source != nil {
		l.Examples = w.Source.Len()
	}
	l.train = func(cfg model.TrainConfig) (model.Training, error) { return c.engine.train(ctx, cfg) }
	l.loss = func() (float64, error) { return c.engine.loss(ctx) }
	if w.Private != nil {
		l.Examples, w.Epochs = w.Examples, 0
		l.loss = func() (float64, error) {
			return 0, errors.New(
				"the training loss is not available in a differentially private job")
		}
	}
	l.Cap = c.a.maxWeight()
	l.Weight = min(int64(l.Examples), l.Cap)
	l.Config.Seed, l.Config.Pause, l.Config.Rate = w.Seed, w.Pause, c.a.rateIn(w.Round)
	if w.Epochs > 0 {
		l.Config.Epochs = w.Epochs
	}
	return nil
}

// encode builds an update from the results that the strategy stored in c.local.
func (c *Client) encode(w *Work) (_ *Update, err error) {
	l := &c.local
	u := &Update{Weight: min(max(l.Weight, 1), l.Cap)}
	scalars := l.Scalars
	c.saturated = 0
	if w.Tiles != nil {
		u.Scalars = make([]int64, c.round.scalarsLen())
		if u.Tiles, err = c.encodeTiles(w); err != nil {
			return nil, fmt.Errorf("the update: %w: %w", err, model.ErrDiverged)
		}
	} else {
		u.Vectors = c.quantised
		u.Scalars = c.scalars
		scalars = slices.Concat(l.Scalars, c.runningStats)
		if err := c.encodeOnGrid(w.Seed); err != nil {
			return nil, err
		}
	}
	for i, v := range l.Memory {
		if k := firstNonFinite(v); k >= 0 {
			return nil, fmt.Errorf("coordinate %d of vector %d of the node's strategy state is %v: %w",
				k, i, v[k], model.ErrDiverged)
		}
	}
	for i, s := range scalars {
		if u.Scalars[2*i], u.Scalars[2*i+1], err = scalarParts(s, u.Weight); err != nil {
			return nil, fmt.Errorf("scalar %d %w", i, err)
		}
	}
	return u, nil
}

// encodeOnGrid writes the update's vectors to c.quantised.
func (c *Client) encodeOnGrid(seed uint64) error {
	l, a := &c.local, c.round
	c.engine.subtract()
	for _, r := range c.changed {
		if l.Scale != 1 {
			kernel.Scale(l.Params[r.From:r.To], float32(l.Scale))
		}
	}
	for i, q := range c.quantised {
		v := l.Params
		if i > 0 {
			v = l.Vectors[i-1]
		}
		if a.usesAdaptiveSteps() {
			c.prepareVector(v, i)
		} else if mechanism.Central(a.Privacy) {
			c.scaleToClip(v)
		}
		if err := c.quantise(v, q, seed, i); err != nil {
			return fmt.Errorf("vector %d of the update: %w", i, err)
		}
	}
	return nil
}

// quantise converts v, the i-th vector of the update, to integers on the quantisation grid and
// writes them to q. If updates are clipped, it also enforces the clip norm on q. Only the parameter
// ranges in c.changed are converted; the rest of q is zero.
func (c *Client) quantise(v []float32, q []int32, seed uint64, i int) error {
	a, grid, random := c.round, c.round.GridOf(i), rand.NewPCG(seed, 0x726f756e64+uint64(i))
	for _, r := range c.changed {
		part := c.engine.unaliased(v[r.From:r.To])
		var saturated int
		var err error
		if a.Stochastic || a.usesAdaptiveSteps() {
			saturated, err = grid.QuantiseRandomly(part, q[r.From:r.To], random)
		} else {
			saturated, err = grid.Quantise(part, q[r.From:r.To])
		}
		if err != nil {
			// Quantisation fails only for mismatched lengths or non-finite values. The lengths
			// match here, so training must have diverged.
			return fmt.Errorf("range starting at parameter %d: %w: %w", r.From, err, model.ErrDiverged)
		}
		c.saturated += saturated
		if a.usesAdaptiveSteps() {
			c.mirrorRounding(i, r.From, part, q[r.From:r.To])
		}
	}
	if a.Clip > 0 && a.usesAdaptiveSteps() {
		trimToNorm(q, grid.ClipSquared(a.Clip), random)
	}
	if a.Clip > 0 {
		codec.Clip(q, grid.ClipSquared(a.Clip))
	}
	return nil
}
