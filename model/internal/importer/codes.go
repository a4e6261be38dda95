package importer

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model/internal/nn"
)

// withCodes adapts category columns to an ONNX graph that expects its own number (code) for each
// category. It adds layers that convert each category's index to its code, and returns their
// output.
//
// These layers stay in the network only if the graph does arithmetic with a code. Embedding layers
// do not need them, because they read the indices directly.
func (b *builder) withCodes(v value) (value, error) {
	var columns []*Column
	var sources []int32
	limit, places := 0, slices.Clone(v.indices)
	for i, place := range v.indices {
		if c := b.columnAt[place]; c != nil && c.Numbers != nil {
			places[i], limit = int32(size(b.in.Shape)+len(columns)), max(limit, len(c.Numbers))
			columns, sources = append(columns, c), append(sources, place)
		}
	}
	if columns == nil {
		return v, nil
	}
	// Convert each category's index to its numeric code: one-hot encode the index, and take the dot
	// product with the list of codes. An embedding table would be simpler, but int8 quantisation
	// and pruning would alter the codes stored in it.
	f := &formula{builder: b}
	if err := chargeBudget(&b.indexBudget, 8, len(columns), limit); err != nil {
		return value{}, err
	}
	n := len(columns) * limit
	repeated, shift, codes := make([]int32, n), make([]float32, n), make([]float32, n)
	for i := range n {
		repeated[i], shift[i] = sources[i/limit], -float32(i%limit)
	}
	for i, c := range columns {
		copy(codes[i*limit:], c.Numbers)
	}
	frozen := nn.LayerSpec{Kind: "scale", Frozen: true}
	x, err := b.viewOf(b.input.gathered(repeated, []int{n}), []int{len(columns), limit}, noAxis)
	if err != nil {
		return value{}, err
	}
	x = x.viewOn(frozen, slices.Repeat([]float32{1}, n), shift)
	x = f.apply("relu", f.affine(f.mul(x, x), -1, 1))
	if f.err == nil {
		x = f.sum(x.viewOn(frozen, codes, make([]float32, n)), []int{1})
	}
	if f.err != nil {
		return value{}, f.err
	}
	x.layer.codes = columns
	v.layer = newLayer(nn.LayerSpec{Kind: "concat"}, []int{size(b.in.Shape) + len(columns)},
		b.input, x.layer)
	v.indices = places
	return v, nil
}

// codeStatistics returns the mean and standard deviation of each column's category codes.
func codeStatistics(columns []*Column) (all []schemas.Spread) {
	for _, c := range columns {
		var s schemas.Spread
		n := float64(len(c.Numbers))
		for _, x := range c.Numbers {
			s.Mean += float64(x) / n
		}
		for _, x := range c.Numbers {
			s.Deviation = math.Hypot(s.Deviation, (float64(x)-s.Mean)/math.Sqrt(n))
		}
		all = append(all, s)
	}
	return all
}

// An origin expresses a value as factor·x + shift, where x is the network's input at position
// `index`. If `coded` is true, that input is a category, and x is the number that the ONNX graph
// uses for the category.
type origin struct {
	index         int
	coded         bool
	factor, shift float64 // always whole numbers, although stored as floats
}

func (o origin) isInput() bool { return !o.coded && o.factor == 1 && o.shift == 0 }

// originOf traces the element at the given index of l's output back to the network's input. ok is
// true only if the element equals factor·x + shift for a single input x, where the factor and the
// shift are integers.
func (b *builder) originOf(l *layer, place int) (o origin, ok bool) {
	for o.factor = 1; chargeBudget(&b.indexBudget, 1+len(l.from)+len(l.Spans)) == nil; {
		position, channel := place/l.channels(), place%l.channels()
		switch {
		case l == b.input:
			o.index = place
			return o, true
		case l.codes != nil:
			o.index, o.coded = l.codes[place].At, true
			return o, true
		case l.Kind == "scale":
			factor, shift := l.tensors[0][channel], l.tensors[1][channel]
			if !isWholeNumber(factor) || !isWholeNumber(shift) {
				return o, false
			}
			o.factor, o.shift = o.factor*float64(factor), o.shift+float64(o.factor*float64(shift))
			l = l.from[0]
		case l.Kind == "gather":
			l, place = l.from[0], int(l.indices[place])
		default:
			if l, channel = l.source(channel); l == nil {
				return o, false
			}
			if channel >= 0 {
				place = position*l.channels() + channel
			}
		}
	}
	return o, false
}

// source returns the layer and channel from which l copies the given output channel. The returned
// layer is nil if l does more than rearrange channels. The returned channel is -1 if l only
// flattens its input, so that every element keeps its index.
func (l *layer) source(channel int) (*layer, int) {
	switch l.Kind {
	case "flatten":
		return l.from[0], -1
	case "shuffle":
		return l.from[0], channel%l.Groups*(l.channels()/l.Groups) + channel/l.Groups
	case "select", "channels":
		for _, span := range l.Spans {
			if channel < span[1]-span[0] {
				return l.from[0], span[0] + channel
			}
			channel -= span[1] - span[0]
		}
	case "concat":
		for _, from := range l.from {
			if channel < from.channels() {
				return from, channel
			}
			channel -= from.channels()
		}
	}
	return nil, 0
}

// holdsIntegers reports whether v is known to contain only integers. That is the case for booleans,
// and for values that are derived from id and category columns.
func (b *builder) holdsIntegers(v value) bool {
	return v.layer.mask || !slices.ContainsFunc(v.indices, func(place int32) bool {
		o, ok := b.originOf(v.layer, int(place))
		c := b.columnAt[int32(o.index)]
		return !ok || c == nil || !c.IDs && c.Categories == nil ||
			slices.ContainsFunc(c.Numbers, func(x float32) bool { return !isWholeNumber(x) })
	})
}

// embeddingRows maps each possible input value, starting at 0, to the row that it selects in an
// embedding table of n rows. The entry is -1 if the row would be out of range.
func (b *builder) embeddingRows(o origin, n int) ([]int, error) {
	c := b.columnAt[int32(o.index)]
	if c == nil || !c.IDs && c.Categories == nil {
		return nil, unsupported("using a column that is not an id or category as an embedding index")
	}
	count := max(c.Largest+1, len(c.Categories))
	// The column's largest id is unknown, so include every id that maps to a row of the embedding
	// table.
	if c.IDs && c.Largest == 0 {
		if o.factor < 1 || math.Abs(o.shift) > maxExact {
			return nil, unsupported("scaling ids by a factor below 1, or adding a very large offset to " +
				"them, before an embedding lookup")
		}
		count = max(1, int(math.Ceil((float64(n)-o.shift)/o.factor)))
	}
	if err := chargeBudget(&b.indexBudget, 4, count); err != nil {
		return nil, err
	}
	rows := make([]int, count)
	for i := range rows {
		x := float64(i)
		if o.coded {
			x = float64(c.Numbers[i])
		}
		switch x = float64(x*o.factor) + o.shift; {
		case x == math.Trunc(x) && x >= -float64(n) && x < float64(n):
			rows[i] = (int(x) + n) % n // negative indices count from the end
		case o.coded:
			return nil, fmt.Errorf("category %.80q of column %s is outside the embedding table, which has "+
				"%d rows; remove the category from the schema, or remove the column from --codes",
				c.Categories[i], c.Name, n)
		default:
			rows[i] = -1
		}
	}
	return rows, nil
}
