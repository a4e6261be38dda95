package importer

import (
	"cmp"
	"slices"

	"choir.example/model/internal/nn"
)

// along returns the elements of v at these indices of an axis.
func (b *builder) along(v value, axis int, indices []int) (value, error) {
	if axis == v.rows {
		return value{}, errAcrossRows
	}
	w, err := b.walkThrough(v)
	if err != nil {
		return value{}, err
	}
	steps := make([]int, len(indices))
	for i, index := range indices {
		steps[i] = w[axis][index]
	}
	w[axis] = steps
	return b.take(v, w)
}

func gather(c *call) (value, error) {
	v, at := c.args[0], c.args[1]
	axis, err := axisOf(c.Int("axis", 0), len(v.shape))
	if err != nil {
		return value{}, err
	}
	if at.layer != nil && axis == 0 {
		return c.embed(at)
	}
	if at.layer != nil || at.float || at.rows != noAxis {
		return value{}, unsupported("gathering at computed indices")
	}
	shape := slices.Concat(v.shape[:axis], at.shape, v.shape[axis+1:])
	if err := c.spendLike(v, shape); err != nil {
		return value{}, err
	}
	indices := make([]int, len(at.ints))
	for i, index := range at.ints {
		if indices[i], err = axisOf(index, v.shape[axis]); err != nil {
			return value{}, damaged("index %d of %d", index, v.shape[axis])
		}
	}
	v, err = c.along(v, axis, indices)
	if v.shape = shape; v.rows > axis {
		v.rows += len(at.shape) - 1
	}
	return v, err
}

func slice(c *call) (v value, err error) {
	v = c.args[0]
	var lists [4][]int64
	for i := range lists {
		if lists[i], err = c.list(i+1, ""); err != nil {
			return value{}, err
		}
	}
	starts, ends, given, steps := lists[0], lists[1], lists[2], lists[3]
	axes, err := axesOf(given, len(v.shape))
	if !c.args[3].known {
		axes = upTo(min(len(starts), len(v.shape)))
	}
	if !c.args[4].known {
		steps = slices.Repeat([]int64{1}, len(axes))
	}
	if err != nil || len(starts) != len(axes) || len(ends) != len(axes) || len(steps) != len(axes) {
		return value{}, cmp.Or(err, damaged("its lists differ in length"))
	}
	for i, axis := range axes {
		if v, err = c.sliced(v, axis, starts[i], ends[i], steps[i]); err != nil {
			return value{}, err
		}
	}
	return v, nil
}

func (b *builder) sliced(v value, axis int, start, end, step int64) (value, error) {
	if axis == v.rows && start == 0 && step == 1 &&
		(end == b.batch || end >= 1<<31-1 || b.batch != anyRows && end > b.batch) {
		return v, nil
	}
	if start == anyRows || end == anyRows {
		return value{}, errRowsAsNumber
	}
	if step < 1 {
		return value{}, unsupported("a step of %d", step)
	}
	var indices []int
	n := v.shape[axis]
	for i, stop := within(start, n), within(end, n); i < stop; i += int(min(step, int64(n))) {
		indices = append(indices, i)
	}
	return b.along(v, axis, indices)
}

func split(c *call) (parts []value, err error) {
	v := c.args[0]
	axis, err := axisOf(c.Int("axis", 0), len(v.shape))
	if err != nil {
		return nil, err
	}
	lengths, err := c.list(1, "split")
	if err != nil {
		return nil, err
	}
	n, count := int64(v.shape[axis]), int64(len(c.Outputs))
	if lengths == nil { // equal parts, of which the last may be shorter
		each := (n + count - 1) / count
		lengths = append(slices.Repeat([]int64{each}, int(count-1)), n-each*(count-1))
	}
	at := int64(0)
	for _, length := range lengths {
		if length < 0 || length > n-at {
			break
		}
		part, err := c.sliced(v, axis, at, at+length, 1)
		if err != nil {
			return nil, err
		}
		parts, at = append(parts, part), at+length
	}
	if at != n || len(parts) != len(c.Outputs) || c.Int("num_outputs", count) != count {
		return nil, damaged("its parts do not add up to %d", n)
	}
	return parts, nil
}

func concat(c *call) (value, error) {
	parts, v := c.args, c.args[0]
	axis, err := axisOf(c.Int("axis", maxRank), len(v.shape))
	if err != nil {
		return value{}, err
	}
	shape := slices.Clone(v.shape)
	shape[axis] = 0
	for _, p := range parts {
		switch {
		case (p.layer == nil) != (v.layer == nil):
			return value{}, unsupported("joining constants and computed values")
		case p.rows != v.rows || axis == v.rows:
			return value{}, errAcrossRows
		case p.float != v.float || len(p.shape) != len(shape) ||
			!slices.Equal(p.shape[:axis], shape[:axis]) || !slices.Equal(p.shape[axis+1:], shape[axis+1:]):
			return value{}, damaged("it joins the shapes %v and %v, or two types", v.shape, p.shape)
		}
		if err := c.spendLike(p, p.shape); err != nil {
			return value{}, err
		}
		shape[axis] += p.shape[axis]
	}
	if slices.ContainsFunc(parts, func(p value) bool { return p.layer != v.layer }) ||
		v.layer != nil && v.layer != c.input {
		if parts, err = c.joinLayers(parts); err != nil {
			return value{}, err
		}
	}
	v = value{known: true, shape: shape, rows: v.rows, float: v.float, layer: parts[0].layer}
	for i, blocks := 0, size(shape[:axis]); i < blocks; i++ {
		for _, p := range parts {
			v.floats = append(v.floats, block(p.floats, i, blocks)...)
			v.ints = append(v.ints, block(p.ints, i, blocks)...)
			v.places = append(v.places, block(p.places, i, blocks)...)
		}
	}
	return v, nil
}

// block returns the i-th of n equal parts of a list.
func block[T any](list []T, i, n int) []T { return list[len(list)/n*i:][:len(list)/n] }

// joinLayers returns the views as views of one concat layer.
func (b *builder) joinLayers(parts []value) (joined []value, err error) {
	if len(parts) == 1 {
		return parts, nil
	}
	joined, alike := make([]value, len(parts)), true
	for i, p := range parts {
		if joined[i], err = b.whole(p); err != nil {
			return nil, err
		}
		alike = alike && slices.Equal(joined[i].layer.positions(), joined[0].layer.positions())
	}
	l, channels := newLayer(nn.LayerSpec{Kind: "concat"}, nil), 0
	for _, p := range joined {
		if !alike {
			p.layer = p.layer.flat()
		}
		l.from, channels = append(l.from, p.layer), channels+p.layer.channels()
	}
	l.shape = l.from[0].withChannels(channels)
	first := int32(0)
	for i, p := range joined {
		own, places := int32(l.from[i].channels()), make([]int32, len(p.places))
		for k, place := range p.places {
			places[k] = place/own*int32(channels) + first + place%own
		}
		joined[i].layer, joined[i].places, first = l, places, first+own
	}
	return joined, nil
}
