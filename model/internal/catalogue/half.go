package catalogue

import (
	"slices"

	"choir.example/model/internal/nn"
)

// Half returns a copy of s in which every layer except the last is half as wide and no layer is
// frozen.
//
// Unless the layers are basic (see nn.IsBasic), Half makes two further adjustments.
// It adapts channel groups and channel ranges to the narrower layers. It also keeps the width of
// layers that determine the output shape.
//
// Basic layers must not get these adjustments, because a stored job must keep its student.
func Half(s nn.Spec) nn.Spec {
	half := s
	half.Layers = slices.Clone(s.Layers)
	if n, err := s.Compile(); err == nil && !nn.IsBasic(s.Layers) {
		newHalver(n.Layers(), half).narrow()
		return half
	}
	for i := range half.Layers[:max(len(half.Layers)-1, 0)] {
		halve(&half.Layers[i])
	}
	return half
}

func halve(l *nn.LayerSpec) {
	l.Units, l.Filters, l.Dim, l.Frozen = (l.Units+1)/2, (l.Filters+1)/2, (l.Dim+1)/2, false
}

// halver narrows the layers of spec in place. Its maps are keyed by layer name, or by "input" for
// the network's input.
type halver struct {
	spec       nn.Spec
	layers     []nn.LayerInfo  // the layers before narrowing
	oldWidth   map[string]int  // length of the last axis before narrowing
	fixedWidth map[string]bool // whether the last axis must keep its length
}

func newHalver(layers []nn.LayerInfo, s nn.Spec) halver {
	h := halver{s, layers, map[string]int{"input": s.Input[len(s.Input)-1]}, map[string]bool{}}
	// `given` marks the layers whose width depends only on the width of the network's input.
	given := map[string]bool{"input": true}
	for i, l := range layers {
		h.oldWidth[l.Name] = l.Output[len(l.Output)-1]
		given[l.Name] = !h.setsWidth(i) &&
			!slices.ContainsFunc(l.From, func(from string) bool { return !given[from] })
	}
	h.fixedWidth[layers[len(layers)-1].Name] = true
	for i, l := range slices.Backward(layers) {
		besideInput := (l.Kind == "add" || l.Kind == "multiply") &&
			slices.ContainsFunc(l.From, func(from string) bool { return given[from] })
		for _, from := range l.From {
			h.fixedWidth[from] = h.fixedWidth[from] || besideInput || h.fixedWidth[l.Name] && !h.setsWidth(i)
		}
	}
	return h
}

// setsWidth reports whether the output width of layer i is independent of the width of its inputs.
func (h halver) setsWidth(i int) bool {
	l := h.spec.Layers[i]
	return (l.Units+l.Filters+l.Dim > 0 || l.Kind == "factorisation") && !h.depthwise(i)
}

func (h halver) depthwise(i int) bool {
	l := h.spec.Layers[i]
	return l.Kind == "conv" && l.Groups > 1 && l.Groups == h.oldWidth[h.layers[i].From[0]]
}

// narrow reduces the width of each layer in turn. It stops if a layer cannot accept its narrower
// inputs. Compile later reports an error for that layer.
func (h halver) narrow() {
	shapes := map[string][]int{"input": h.spec.Input}
	for i, info := range h.layers {
		var in [][]int
		for _, from := range info.From {
			in = append(in, shapes[from])
		}
		h.narrowLayer(i, in[0][len(in[0])-1])
		var err error
		if shapes[info.Name], err = h.spec.Layers[i].Output(in); err != nil {
			return
		}
	}
}

// narrowLayer reduces the width of layer i. `channels` is the new number of channels in the layer's
// first input.
func (h halver) narrowLayer(i, channels int) {
	l, info := &h.spec.Layers[i], h.layers[i]
	l.Frozen = false
	if h.depthwise(i) {
		l.Filters, l.Groups = l.Filters/l.Groups*channels, channels
		return
	}
	if !h.fixedWidth[info.Name] {
		halve(l)
	}
	for l.Groups > 1 && (channels%l.Groups != 0 || l.Filters%l.Groups != 0) {
		l.Groups--
	}
	if l.Kind == "shuffle" && l.Groups == 1 {
		// A shuffle layer with one group does not reorder the channels. Neither does one with a
		// group per channel, so switch to that equivalent form.
		l.Groups = channels
	}
	before := h.oldWidth[info.From[0]]
	if l.Spans != nil {
		var spans [][]int
		for _, s := range l.Spans {
			first := int(int64(s[0]) * int64(channels) / int64(before))
			end := int(int64(s[1]) * int64(channels) / int64(before))
			spans = append(spans, []int{first, max(end, first+1)})
		}
		l.Spans = spans
	}
}
