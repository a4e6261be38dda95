package importer

import (
	"slices"

	"choir.example/model/internal/nn"
)

func concat(c *call) (value, error) {
	axis, err := axisOf(c.Int("axis", maxRank), len(c.args[0].shape))
	if err != nil {
		return value{}, err
	}
	f := &formula{builder: c.builder}
	if slices.ContainsFunc(c.args, func(v value) bool { return v.layer != nil }) {
		for i, v := range c.args {
			c.args[i] = f.asView(v).withTypeOf(v)
		}
	}
	v := f.try(func() (value, error) { return c.concatValues(c.args, axis) })
	return v, f.err
}

// concatValues concatenates values along an axis.
func (c *call) concatValues(parts []value, axis int) (v value, err error) {
	v = parts[0]
	shape := slices.Clone(v.shape)
	shape[axis] = 0
	for _, p := range parts {
		switch {
		case p.batchAxis != v.batchAxis || axis == v.batchAxis:
			return value{}, errAcrossBatch
		case p.float != v.float || len(p.shape) != len(shape) ||
			!slices.Equal(p.shape[:axis], shape[:axis]) ||
			!slices.Equal(p.shape[axis+1:], shape[axis+1:]):
			return value{}, malformed("the inputs have incompatible shapes %v and %v, or different types",
				v.shape, p.shape)
		}
		if err := c.chargeBudgetLike(p, p.shape); err != nil {
			return value{}, err
		}
		shape[axis] += p.shape[axis]
	}
	if slices.ContainsFunc(parts, func(p value) bool { return p.layer != v.layer }) ||
		v.layer != nil && v.layer != c.input {
		if parts, err = c.concatLayers(parts); err != nil {
			return value{}, err
		}
	}
	v = value{present: true, shape: shape, batchAxis: v.batchAxis, float: v.float,
		layer: parts[0].layer}
	for i, blocks := 0, size(shape[:axis]); i < blocks; i++ {
		for _, p := range parts {
			v.floats = append(v.floats, nthChunk(p.floats, i, blocks)...)
			v.ints = append(v.ints, nthChunk(p.ints, i, blocks)...)
			v.indices = append(v.indices, nthChunk(p.indices, i, blocks)...)
		}
	}
	return v, nil
}

// nthChunk returns the i-th of n equal parts of a list.
func nthChunk[T any](list []T, i, n int) []T { return list[len(list)/n*i:][:len(list)/n] }

// concatLayers adds a layer that concatenates the given values. It returns the same values, changed
// to refer to their positions in the new layer's output.
func (b *builder) concatLayers(parts []value) (joined []value, err error) {
	if len(parts) == 1 {
		return parts, nil
	}
	joined, alike := make([]value, len(parts)), true
	for i, p := range parts {
		if joined[i], err = b.makeBijective(p); err != nil {
			return nil, err
		}
		alike = alike && slices.Equal(joined[i].layer.positions(), joined[0].layer.positions())
	}
	l, channels := newLayer(nn.LayerSpec{Kind: "concat"}, nil), 0
	for _, p := range joined {
		if !alike {
			p.layer = p.layer.flattened()
		}
		l.from, channels = append(l.from, p.layer), channels+p.layer.channels()
	}
	l.shape = l.from[0].withChannels(channels)
	first := int32(0)
	for i, p := range joined {
		own, places := int32(l.from[i].channels()), make([]int32, len(p.indices))
		for k, place := range p.indices {
			places[k] = place/own*int32(channels) + first + place%own
		}
		joined[i].layer, joined[i].indices, first = l, places, first+own
	}
	return joined, nil
}
