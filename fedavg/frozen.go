package fedavg

import (
	"context"
	"slices"

	"choir.example/model"
)

// trainableRanges lists the ranges of a model's parameters that are trained by gradients. It
// excludes frozen layers, and parameters that are computed by counting. The concatenation of the
// ranges is called the trainable vector. Strategies, aggregation rules and updates work only on
// that vector, so they cannot change the other parameters.
type trainableRanges []model.Range

// trainable returns the trainable ranges of a model with the given number of parameters.
func (a *Algorithm) trainable(parameters int) (s trainableRanges) {
	n := a.trainedNetwork()
	switch {
	// Network may be nil on the server, where most strategies do not need it. All parameters then
	// count as trainable.
	case n == nil:
		return trainableRanges{{To: parameters}}
	// Either no layer is frozen, or there are too few parameters for the network. Callers detect
	// and reject the second case.
	case n.Frozen() == 0 || parameters < n.Size():
		return trainableRanges{{To: min(n.Size(), parameters)}}
	}
	for _, t := range n.Tensors() {
		if !t.Frozen {
			s = appendRange(s, t.Offset, t.Len())
		}
	}
	return s
}

// appendRange appends a range, or extends the last range if the two are adjacent.
func appendRange(to []model.Range, from, length int) []model.Range {
	if last := len(to) - 1; last >= 0 && to[last].To == from {
		to[last].To += length
		return to
	}
	return append(to, model.Range{From: from, To: from + length})
}

// extract returns the trainable parameters in params as one vector. The result may share memory
// with params.
func (s trainableRanges) extract(params []float32) []float32 {
	if len(s) == 1 {
		return params[s[0].From:s[0].To]
	}
	return s.gather(nil, params)
}

// gather appends the trainable ranges of params to vector.
func (s trainableRanges) gather(vector, params []float32) []float32 {
	for _, r := range s {
		vector = append(vector, params[r.From:r.To]...)
	}
	return vector
}

// scatter copies a vector of the trainable parameters to their positions in params.
func (s trainableRanges) scatter(params, vector []float32) {
	for _, r := range s {
		vector = vector[copy(params[r.From:r.To], vector):]
	}
}

// merged returns a copy of params in which the trainable parameters are replaced by the values in
// vector. If all parameters are trainable, it returns vector itself, without copying.
func (s trainableRanges) merged(params, vector []float32) []float32 {
	if len(vector) == len(params) {
		return vector
	}
	params = slices.Clone(params)
	s.scatter(params, vector)
	return params
}

// index converts a parameter's index in the whole model to its index among the trainable
// parameters.
func (s trainableRanges) index(parameter int) (at int) {
	for _, r := range s {
		at += max(min(parameter, r.To)-r.From, 0)
	}
	return at
}

// withFrozen takes a vector that holds only the trainable parameters, and returns all parameters of
// r.Network. The values of the frozen layers come from the global model.
func (r *Round) withFrozen(vector []float32) []float32 {
	if r.Network.Frozen() == 0 {
		return vector
	}
	return r.trainable.merged(r.params[:r.Network.Size()], vector)
}

// frozenEngine is the trainEngine for networks with frozen layers. It trains the whole network, but
// exposes only the trainable parameters to the strategy.
type frozenEngine struct {
	*nativeEngine
	params []float32 // parameters of the whole network
	// sum is the total of the gradients in one DP-SGD step. It covers only the trainable
	// parameters.
	sum    []float32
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

// maskNoise returns a copy of p that adds noise only to the trainable parameters. It returns nil if
// p is nil.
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
