package fedavg

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/job/family"
	"choir.example/model"
	"choir.example/model/codec"
	"choir.example/model/kernel"
)

// Client is the node's half of an algorithm: it turns a model and examples into an update. It owns
// its buffers and is not for concurrent use. A simulation runs one on each core, for any number of
// nodes in turn.
type Client struct {
	a            *Algorithm
	round        *Algorithm // a at the steps of the last update
	trainable    trainableRanges
	engine       trainEngine
	learner      learner // of the last update
	local        Local
	quantised    [][]int32     // the update's vectors
	changed      []model.Range // the last update's vectors are zero outside of these
	scalars      []int64
	runningStats []float64 // the trained values of running statistics
	saturated    int
}

// NewClient returns a client. It keeps the algorithm and only reads it.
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

// Work is one node's input for one round. The client only reads it.
type Work struct {
	Global []float32   // the model
	Shared [][]float32 // the shared part of the server's state, as Algorithm.Shared returns it
	// what the node kept from the last round in which its update was counted; nil before that
	Memory [][]float32
	X, Y   []float32 // the node's examples
	// in place of X and Y, for examples that do not fit into memory; may be nil
	Source model.Source
	Seed   uint64  // of this node in this round
	Round  uint64  // number of the training round, from 1
	Steps  []int32 // of the adaptive codec in this round, see Algorithm.At
	Epochs int     // in place of the algorithm's; 0 for the algorithm's
	Pause  func()  // called before each step
	Cache  *Cache  // of X and Y, which the client changes; may be nil

	Private  *model.Private // of DP-SGD; nil for plain training
	Examples int            // with Private, the noised count that stands in for the exact one

	Trainer Trainer // of an external model, in place of X and Y
	// whether Update may overwrite Global, which saves as much memory. With an external model, a
	// strategy without further vectors, scalars or memory must then not read it or Params after Train
	Spend bool
}

// Cache saves work in later rounds: trees keep each example's score there. Keep one beside a node's
// examples, and drop it when they change. The zero value is empty.
type Cache = family.Cache

// Update trains and encodes the result. The update belongs to the client and is valid until the
// next call; its Evaluations are empty. The error is model.ErrDiverged if training, or what the
// strategy makes of it, yields numbers that are not finite.
func (c *Client) Update(ctx context.Context, w Work) (*Update, error) {
	defer func() { w = Work{} }() // the client must not keep the examples alive
	if err := c.begin(ctx, &w); err != nil {
		return nil, err
	}
	if err := c.a.CheckSteps(w.Steps); err != nil {
		return nil, err
	}
	c.round, c.learner = c.a.At(w.Steps), c.a.learner(w.Round)
	u, err := c.learner.clientUpdate(c, &w)
	if err != nil {
		return nil, err
	}
	u.Sparse, u.Coded, u.Bits = c.a.Sparse, c.a.Adaptive, c.learner.shape().Bits
	return u, nil
}

// Memory is what the node must remember if the last Update is counted: Work.Memory of its next
// round. It belongs to the client and is valid until the next call. The caller copies it, and
// replaces the old memory only when the round has closed with this update in it. An update that
// came too late, or whose round was abandoned, thus leaves no trace on the node, just as on the
// server.
func (c *Client) Memory() [][]float32 { return c.local.Memory }

// Saturated is the number of coordinates in the last Update that lay outside the grid's range and
// were sent as its limit.
func (c *Client) Saturated() int { return c.saturated }

// Changed returns the parts of the last Update's vectors that may differ from zero, for
// Sum.AddWithin: everything except the embedding rows that no example of the node reads. They
// belong to the client and are valid until the next call.
func (c *Client) Changed() []model.Range { return c.learner.changed(c) }

// Personal returns the model that the node predicts with: the global model, adapted if the strategy
// is a Personal, and then trained for some epochs on the node's examples. It belongs to the client
// and is valid until the next call.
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
		// the node's own model may learn how frequent classes are there
		l.Config.Epochs, l.Config.LogitAdjustment = epochs, false
		if _, err := l.Train(); err != nil {
			return nil, err
		}
	}
	return c.trainable.merged(w.Global, l.Params), nil
}

// begin checks a node's input and prepares the strategy's view of it.
func (c *Client) begin(ctx context.Context, w *Work) error {
	l, needs := &c.local, c.a.Strategy.Needs()
	if err := c.engine.begin(w); err != nil {
		return err
	}
	if len(w.Global) != c.a.Network.Size() || len(w.Shared) != needs.Shared || w.Memory != nil &&
		len(w.Memory) != needs.Memory {
		return fmt.Errorf("%d parameters, %d shared vectors and %d of memory, want %d, %d and %d",
			len(w.Global), len(w.Shared), len(w.Memory),
			c.a.Network.Size(), needs.Shared, needs.Memory)
	}
	for _, v := range slices.Concat(w.Shared, w.Memory) {
		if len(v) != len(l.Params) {
			return fmt.Errorf("a vector of %d beside a model of %d parameters", len(v), len(l.Params))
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
		l.loss = func() (float64, error) { return 0, errors.New("a private job hides the loss") }
	}
	l.Cap = c.a.maxWeight()
	l.Weight = min(int64(l.Examples), l.Cap)
	l.Config.Seed, l.Config.Pause = w.Seed, w.Pause
	if w.Epochs > 0 {
		l.Config.Epochs = w.Epochs
	}
	return nil
}

// encode makes an update from what the strategy left in local.
func (c *Client) encode(seed uint64) (*Update, error) {
	l, a := &c.local, c.round
	c.engine.subtract()
	for _, r := range c.changed {
		if l.Scale != 1 {
			kernel.Scale(l.Params[r.From:r.To], float32(l.Scale))
		}
	}
	c.saturated = 0
	for i, q := range c.quantised {
		v := l.Params
		if i > 0 {
			v = l.Vectors[i-1]
		}
		if a.usesAdaptiveSteps() {
			c.prepareVector(v, i)
		}
		if err := c.quantise(v, q, seed, i); err != nil {
			return nil, fmt.Errorf("vector %d of the update: %w", i, err)
		}
	}
	for i, v := range l.Memory {
		if k := firstNonFinite(v); k >= 0 {
			return nil, fmt.Errorf("coordinate %d of vector %d of the node's memory is %v: %w",
				k, i, v[k], model.ErrDiverged)
		}
	}
	u := &Update{Vectors: c.quantised, Scalars: c.scalars, Weight: min(max(l.Weight, 1), l.Cap)}
	for i, s := range slices.Concat(l.Scalars, c.runningStats) {
		var err error
		if u.Scalars[2*i], u.Scalars[2*i+1], err = scalarParts(s, u.Weight); err != nil {
			return nil, fmt.Errorf("scalar %d %w", i, err)
		}
	}
	return u, nil
}

// quantise puts the i-th vector on its grid, where it changed, and clips it; q is zero elsewhere.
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
			// the lengths are the same
			return fmt.Errorf("from parameter %d on: %w: %w", r.From, err, model.ErrDiverged)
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
