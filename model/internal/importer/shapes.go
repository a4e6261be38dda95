package importer

import (
	"slices"
)

func reshape(c *call) (value, error) {
	v := c.args[0]
	list, err := c.intsInput(1, "")
	if err != nil {
		return value{}, err
	}
	if len(list) > maxRank {
		return value{}, malformed("a shape has too many axes (%d)", len(list))
	}
	list = slices.Clone(list)
	for axis, length := range list {
		if length == 0 && c.Int("allowzero", 0) == 0 && axis < len(v.shape) {
			list[axis] = int64(v.shape[axis])
			if axis == v.batchAxis {
				list[axis] = c.batch
			}
		}
	}
	if v, err = c.reshaped(v, list); err != nil || v.layer == nil {
		return v, err
	}
	return c.shuffled(v)
}

// reshaped returns v with the given axis lengths. One length may be -1, and is then inferred from
// the others. It returns an error if the new shape would mix different examples of a batch.
func (c *call) reshaped(v value, list []int64) (value, error) {
	shape, rows := make([]int, len(list)), c.batchAxisIn(v, list)
	rest, open := int64(size(v.shape)), noAxis
	for axis, length := range list {
		switch {
		case axis == rows:
			shape[axis] = 1
		case length == -1 && open == noAxis:
			open = axis
		case length > 0 && length <= rest && rest%length == 0:
			shape[axis], rest = int(length), rest/length
		default:
			rest = -1
		}
	}
	if open != noAxis && rest >= 0 {
		shape[open], rest = int(rest), 1
	}
	if rest != 1 ||
		v.batchAxis != noAxis && (rows == noAxis || size(shape[:rows]) != size(v.shape[:v.batchAxis])) {
		return value{}, unsupported("reshaping %v in a way that mixes the rows of the batch or changes "+
			"their size",
			v.shape)
	}
	v.shape, v.batchAxis = shape, rows
	return v, nil
}

// batchAxisIn returns the index that the batch axis will have after v is reshaped to the given axis
// lengths.
func (c *call) batchAxisIn(v value, list []int64) int {
	if v.batchAxis == noAxis {
		return noAxis
	}
	if c.batch == dynamicBatch && slices.Contains(list, dynamicBatch) {
		return slices.Index(list, dynamicBatch)
	}
	before := int64(1)
	for axis, length := range list {
		if length == c.batch && before == int64(size(v.shape[:v.batchAxis])) {
			return axis
		}
		before *= length
	}
	return slices.Index(list, -1)
}

// shuffled adds a channel shuffle layer if v is an image with shuffled channels. Without this
// layer, a later operator would need several layers to select half of those channels.
func (b *builder) shuffled(v value) (value, error) {
	l := v.layer
	if len(v.shape) != 4 || len(l.shape) != 3 || v.shape[1] != l.channels() ||
		!slices.Equal(v.shape[2:], l.positions()) {
		return v, nil
	}
	turned, err := b.moveAxis(v, 1, 3)
	if err != nil || !l.sameChannelsEverywhere(turned.indices, l.channels()) ||
		l.shuffleGroups(turned.indices[:l.channels()]) < 2 {
		return v, err
	}
	return b.channelsAt(v, 1)
}

func flatten(c *call) (value, error) {
	v, axis := c.args[0], len(c.args[0].shape)
	if given := c.Int("axis", 1); given != int64(axis) {
		var err error
		if axis, err = axisOf(given, axis); err != nil {
			return value{}, err
		}
	}
	v.shape = []int{size(v.shape[:axis]), size(v.shape[axis:])}
	if v.batchAxis != noAxis {
		if v.batchAxis = min(1, max(0, v.batchAxis-axis+1)); v.shape[v.batchAxis] != 1 {
			return value{}, errAcrossBatch
		}
	}
	return v, nil
}

func squeeze(c *call) (value, error) {
	v := c.args[0]
	list, err := c.intsInput(1, "axes")
	if err != nil {
		return value{}, err
	}
	axes, err := axesOf(list, len(v.shape))
	if err != nil {
		return value{}, err
	}
	for axis, length := range v.shape {
		single := length == 1 && axis != v.batchAxis
		if len(list) == 0 && single {
			axes = append(axes, axis)
		} else if !single && slices.Contains(axes, axis) {
			return value{}, malformed("axis %d cannot be squeezed because it is longer than 1", axis)
		}
	}
	return v.squeezeAxes(axes), nil
}

// squeezeAxes removes axes of length 1.
func (v value) squeezeAxes(axes []int) value {
	old := v
	v.shape = nil
	for axis, length := range old.shape {
		if axis == old.batchAxis {
			v.batchAxis = len(v.shape)
		}
		if !slices.Contains(axes, axis) {
			v.shape = append(v.shape, length)
		}
	}
	return v
}

func unsqueeze(c *call) (value, error) {
	v := c.args[0]
	list, err := c.intsInput(1, "axes")
	if err != nil {
		return value{}, err
	}
	rank := len(v.shape) + len(list)
	if rank > maxRank {
		return value{}, malformed("a shape has too many axes (%d)", rank)
	}
	axes, err := axesOf(list, rank)
	if err != nil {
		return value{}, err
	}
	slices.Sort(axes)
	v.shape = slices.Clone(v.shape)
	for _, axis := range axes {
		v.shape = slices.Insert(v.shape, axis, 1)
		if axis <= v.batchAxis {
			v.batchAxis++
		}
	}
	return v, nil
}

func transpose(c *call) (value, error) {
	v := c.args[0]
	order, err := axesOf(c.Ints("perm"), len(v.shape))
	if err != nil {
		return value{}, err
	}
	if !c.Has("perm") {
		order = indexRange(len(v.shape))
		slices.Reverse(order)
	}
	if len(order) != len(v.shape) {
		return value{}, malformed("perm lists %d axes, but the input has %d", len(order), len(v.shape))
	}
	return c.transposed(v, order...)
}

func expand(c *call) (value, error) {
	v := c.args[0]
	to, err := c.shapeIn(1)
	if err != nil {
		return value{}, err
	}
	if at := len(to.shape) - len(v.shape) + v.batchAxis; v.batchAxis != noAxis && at >= 0 &&
		int64(to.shape[at]) == c.batch {
		to.shape[at] = 1
	}
	shape, rows, err := broadcastShape(v, to)
	if err != nil {
		return value{}, err
	}
	v, err = c.broadcast(v, shape)
	v.batchAxis = rows
	return v, err
}
