package fedavg

import (
	"context"
	"slices"

	"choir.example/model"
)

// trainableRanges lists the parts of a model's parameters that learn by gradients: all but frozen
// layers and counts. Strategies, rules and updates see only a vector of these parts, one behind the
// other. So nothing that they do can change the rest.
type trainableRanges []model.Range

// trainable returns that of a model with so many parameters.
func (a *Algorithm) trainable(parameters int) (s trainableRanges) {
	n := a.trainedNetwork()
	switch {
	case n == nil: // most strategies need no network on the server
		return trainableRanges{{To: parameters}}
	case n.Frozen() == 0 || parameters < n.Size(): // callers refuse a wrong length
		return trainableRanges{{To: min(n.Size(), parameters)}}
	}
	for _, t := range n.Tensors() {
		if !t.Frozen {
			s = appendRange(s, t.Offset, t.Len())
		}
	}
	return s
}

// appendRange appends a range, or lengthens the last one if that ends where the new one begins.
func appendRange(to []model.Range, from, length int) []model.Range {
	if last := len(to) - 1; last >= 0 && to[last].To == from {
		to[last].To += length
		return to
	}
	return append(to, model.Range{From: from, To: from + length})
}

// extract returns the vector of a model's parameters. It may share their memory.
func (s trainableRanges) extract(params []float32) []float32 {
	if len(s) == 1 {
		return params[s[0].From:s[0].To]
	}
	return s.gather(nil, params)
}

// gather appends the vector of a model's parameters.
func (s trainableRanges) gather(vector, params []float32) []float32 {
	for _, r := range s {
		vector = append(vector, params[r.From:r.To]...)
	}
	return vector
}

// scatter writes a vector to its places among a model's parameters.
func (s trainableRanges) scatter(params, vector []float32) {
	for _, r := range s {
		vector = vector[copy(params[r.From:r.To], vector):]
	}
}

// merged returns a model that has the vector, and otherwise params, which it only reads. That is
// the vector itself if there are no other parameters.
func (s trainableRanges) merged(params, vector []float32) []float32 {
	if len(vector) == len(params) {
		return vector
	}
	params = slices.Clone(params)
	s.scatter(params, vector)
	return params
}

// index returns the place in the vector of a selected parameter.
func (s trainableRanges) index(parameter int) (at int) {
	for _, r := range s {
		at += max(min(parameter, r.To)-r.From, 0)
	}
	return at
}

// withFrozen returns the parameters of the round's Network for a vector like Global.
func (r *Round) withFrozen(vector []float32) []float32 {
	if r.Network.Frozen() == 0 {
		return vector
	}
	return r.trainable.merged(r.params[:r.Network.Size()], vector)
}

// frozenEngine is the engine of networks with frozen layers. Its trainer works on the whole
// network, and the strategy on the vector.
type frozenEngine struct {
	*nativeEngine
	params []float32 // of the whole network
	sum    []float32 // the vector of a private step's gradient
	ranges []model.Range
}

func (c *frozenEngine) train(ctx context.Context, cfg model.TrainConfig) (model.Training, error) {
	l, s := &c.local, c.trainable
	c.params = append(c.params[:0], c.global()...)
	s.scatter(c.params, l.Params)
	if adjust := cfg.Adjust; adjust != nil {
		cfg.Adjust = func(at int, params, grad []float32) { adjust(s.index(at), params, grad) }
	}
	done, err := c.trainParams(ctx, c.params, cfg, c.maskNoise(l.work.Private))
	s.gather(l.Params[:0], c.params)
	return done, err
}

// maskNoise returns p with a Noise that sees only the vector. p may be nil.
func (c *frozenEngine) maskNoise(p *model.Private) *model.Private {
	if p == nil {
		return nil
	}
	own := *p
	own.Noise = func(sum []float32) {
		c.sum = c.trainable.gather(c.sum[:0], sum)
		p.Noise(c.sum)
		c.trainable.scatter(sum, c.sum)
	}
	return &own
}

func (c *frozenEngine) touchedRanges() []model.Range {
	c.ranges = c.ranges[:0]
	for _, r := range c.trainer.Touched() {
		c.ranges = appendRange(c.ranges, c.trainable.index(r.From), r.To-r.From)
	}
	return c.ranges
}
