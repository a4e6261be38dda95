package importer

import (
	"slices"

	"choir.example/model/internal/nn"
)

// A layer is a layer of the network under construction. The layer that represents the network's
// input has an empty Kind.
type layer struct {
	nn.LayerSpec
	from    []*layer
	shape   []int       // output shape, channels last
	tensors [][]float32 // the layer's parameters, in their order in the model's parameter vector

	indices []int32 // for a gather layer, the indices that it selects
	// asGather is set on a concat layer that only reorders the values of another layer. It is a
	// single gather layer with the same output, which may replace the concat layer later.
	asGather *layer
	// `codes` lists the category columns that the layer converts from choir's category indices to
	// the numbers that the imported graph expects. It is nil for layers that do no such conversion.
	codes []*Column
	// knownBounds is a range that contains all of the layer's outputs. It is nil unless
	// formula.setBounds has set it.
	knownBounds *interval
	mask        bool // whether the outputs are booleans
}

func newLayer(spec nn.LayerSpec, shape []int, from ...*layer) *layer {
	return &layer{LayerSpec: spec, from: from, shape: shape}
}

func (l *layer) channels() int    { return l.shape[len(l.shape)-1] }
func (l *layer) positions() []int { return l.shape[:len(l.shape)-1] }

// withChannels returns the layer's shape with the length of the last axis set to n.
func (l *layer) withChannels(n int) []int { return slices.Concat(l.positions(), []int{n}) }

// flattened returns a layer whose output is l's output flattened to one axis.
func (l *layer) flattened() *layer {
	if len(l.shape) == 1 {
		return l
	}
	return newLayer(nn.LayerSpec{Kind: "flatten"}, []int{size(l.shape)}, l)
}

// gathered returns a gather layer that selects elements of l's output and arranges them in the
// given shape. `places` lists the indices of the selected elements.
func (l *layer) gathered(places []int32, shape []int) *layer {
	g := newLayer(nn.LayerSpec{Kind: "gather", Runs: nn.RunsOf(places), Shape: shape}, shape, l)
	g.indices = places
	return g
}

// arranged returns a layer that outputs the elements of l at the given indices, in the given shape.
// It avoids adding a gather layer where the elements are already in order.
func (l *layer) arranged(places []int32, shape []int) *layer {
	inOrder := len(places) == size(l.shape)
	for i, place := range places {
		inOrder = inOrder && int(place) == i
	}
	switch {
	case inOrder && slices.Equal(shape, l.shape):
		return l
	case inOrder && len(shape) == 1:
		return l.flattened()
	}
	return l.gathered(places, shape)
}

// arrangePortably returns a layer that outputs the elements of l at the given indices, in the given
// shape. Where possible, it uses only layers that flatten, select channels or reorder channels,
// because a gather layer would make the model require a newer protocol version. It returns an error
// if a transpose would be needed.
func (b *builder) arrangePortably(l *layer, places []int32, shape []int) (*layer, error) {
	if err := chargeBudget(&b.indexBudget, len(places)); err != nil {
		return nil, err
	}
	if len(shape) == 1 && shape[0] == len(places) {
		return l.flattened().selectChannels(places)
	}
	channels := shape[len(shape)-1]
	if !slices.Equal(l.withChannels(channels), shape) || !l.sameChannelsEverywhere(places, channels) {
		if len(shape) == 3 && len(b.in.Shape) != 3 {
			return nil, errNoImage
		}
		return nil, unsupported("reshaping or transposing %v to %v", l.shape, shape)
	}
	return l.selectChannels(places[:channels])
}

// sameChannelsEverywhere reports whether the given indices into l's output select the same n
// channels at every position (pixel or time step), and visit the positions in order.
func (l *layer) sameChannelsEverywhere(places []int32, n int) bool {
	if len(places) != size(l.positions())*n || int(slices.Max(places[:n])) >= l.channels() {
		return false
	}
	step := int32(l.channels())
	for i, place := range places[n:] {
		if place != places[i]+step {
			return false
		}
	}
	return true
}

// maxRuns limits the number of layers used for one reordering of channels.
const maxRuns = 64

// selectChannels returns a layer that outputs the given channels of l, in the given order.
func (l *layer) selectChannels(channels []int32) (*layer, error) {
	if groups := l.shuffleGroups(channels); groups > 1 {
		return newLayer(nn.LayerSpec{Kind: "shuffle", Groups: groups}, l.shape, l), nil
	}
	var runs []*layer
	for first, i := 0, 1; i <= len(channels); i++ {
		if i == len(channels) || channels[i] <= channels[i-1] {
			if runs, first = append(runs, l.selectAscending(channels[first:i])), i; len(runs) > maxRuns {
				if len(l.shape) == 1 {
					return l.gathered(channels, []int{len(channels)}), nil
				}
				return nil, unsupported("an irregular reordering of %d channels", len(channels))
			}
		}
	}
	if len(runs) == 1 {
		return runs[0], nil
	}
	all := newLayer(nn.LayerSpec{Kind: "concat"}, l.withChannels(len(channels)), runs...)
	if len(l.shape) == 1 {
		all.asGather = l.gathered(channels, all.shape)
	}
	return all, nil
}

// selectAscending returns a layer that outputs the given channels of l. The channels must be in
// ascending order.
func (l *layer) selectAscending(channels []int32) *layer {
	if len(channels) == l.channels() {
		return l
	}
	spec := nn.LayerSpec{Kind: "channels"}
	if len(l.shape) == 1 {
		spec.Kind = "select"
	}
	for i, c := range channels {
		if i == 0 || c != channels[i-1]+1 {
			spec.Spans = append(spec.Spans, []int{int(c), int(c)})
		}
		spec.Spans[len(spec.Spans)-1][1]++
	}
	return newLayer(spec, l.withChannels(len(channels)), l)
}

// shuffleGroups tests whether the given channel order is a channel shuffle, as in ShuffleNet, which
// divides the channels into equal groups and interleaves them. It returns the number of groups, or
// 0 if the order is not a shuffle.
func (l *layer) shuffleGroups(channels []int32) int {
	n := len(channels)
	if n != l.channels() || n < 4 || channels[1] < 2 || n%int(channels[1]) != 0 {
		return 0
	}
	each := int(channels[1])
	groups := n / each
	for i, c := range channels {
		if int(c) != i%groups*each+i/groups {
			return 0
		}
	}
	return groups
}

// isBijective reports whether v refers to every element of its layer's output exactly once.
func (v value) isBijective() bool {
	if len(v.indices) != size(v.layer.shape) {
		return false
	}
	seen := make([]bool, len(v.indices))
	for _, place := range v.indices {
		if seen[place] {
			return false
		}
		seen[place] = true
	}
	return true
}

// makeBijective ensures that v refers to every element of its layer's output exactly once. If
// necessary, it adds a layer that outputs just the elements of v. An elementwise operation on v can
// then be applied to the whole layer.
func (b *builder) makeBijective(v value) (value, error) {
	if err := chargeBudget(&b.indexBudget, len(v.indices)); err != nil || v.isBijective() {
		return v, err
	}
	for axis, length := range v.shape {
		if size(v.layer.positions())*length == len(v.indices) {
			if laid, err := b.channelsAt(v, axis); err == nil {
				return laid, nil
			}
		}
	}
	l, err := b.arrangePortably(v.layer, v.indices, []int{len(v.indices)})
	if err != nil {
		return value{}, err
	}
	laid, err := b.viewOf(l, v.shape, v.batchAxis)
	laid.float = v.float
	return laid, err
}

// channelsAt adds layers as needed so that the given axis of v becomes the channel axis (the last
// axis) of v's layer, with the channels in order. The other axes of v become the layer's pixels or
// time steps. The returned value has the same shape and elements as v.
func (b *builder) channelsAt(v value, axis int) (value, error) {
	last := len(v.shape) - 1
	turned, err := b.moveAxis(v, axis, last)
	if err != nil {
		return value{}, err
	}
	shape := v.layer.withChannels(v.shape[axis])
	if v.shape[axis] == len(v.indices) && size(shape) != len(v.indices) {
		shape = []int{len(v.indices)}
	}
	l, err := b.arrangePortably(v.layer, turned.indices, shape)
	if err != nil {
		return value{}, err
	}
	laid, err := b.viewOf(l, turned.shape, turned.batchAxis)
	if err != nil {
		return value{}, err
	}
	laid.float = v.float
	return b.moveAxis(laid, last, axis)
}

// asChannels makes the given axis of v the channel axis (the last axis) of v's layer. Unlike
// channelsAt, it also succeeds if this needs a transpose, for which it adds a gather layer.
func (b *builder) asChannels(v value, axis int) (value, error) {
	if laid, err := b.channelsAt(v, axis); err == nil {
		return laid, nil
	}
	last, n := len(v.shape)-1, v.shape[axis]
	v, err := b.moveAxis(v, axis, last)
	if err == nil {
		v, err = b.viewOf(v.layer.gathered(v.indices, []int{len(v.indices) / n, n}), v.shape, v.batchAxis)
	}
	if err != nil {
		return value{}, err
	}
	return b.moveAxis(v, last, axis)
}

// viewOn applies a new layer to v and returns the result. The new layer must not change the shape
// of its input. v must refer to every element of its layer's output exactly once.
func (v value) viewOn(spec nn.LayerSpec, tensors ...[]float32) value {
	v.layer = newLayer(spec, v.layer.shape, v.layer)
	v.layer.tensors = tensors
	return v
}
