package importer

import (
	"slices"

	"choir.example/model/internal/nn"
)

// arithmetic imports the ONNX operators Add, Sub, Mul and Div.
func arithmetic(c *call) (value, error) {
	a, b := c.args[0], c.args[1]
	if a.layer == nil && b.layer == nil {
		return foldConstants(c)
	}
	if a.float != b.float {
		return value{}, malformed("the operator mixes integers and floats")
	}
	if c.Op == "Div" && !a.float {
		return value{}, unsupported("dividing ids or other integers")
	}
	f := &formula{builder: c.builder}
	x, y := f.asFloats(a), f.asFloats(b)
	if f.err != nil {
		return value{}, f.err
	}
	if c.Op != "Div" || b.layer == nil {
		if v, err := c.sameLayoutArithmetic(x, y); err == nil {
			v.layer.Frozen = v.layer.Frozen || v.layer.Kind == "scale" && !a.float
			return v.withTypeOf(a), nil
		}
	}
	combine := map[string]func(a, b value) value{"Add": f.add, "Sub": f.sub,
		"Mul": f.mul, "Div": f.div}
	v := combine[c.Op](x, y).withTypeOf(a)
	return v, f.err
}

// sameLayoutArithmetic handles the cases that need no general broadcasting. One operand must have
// the shape of the result. The other must be a constant, a per-channel factor, or a value with the
// same layout as the first.
func (c *call) sameLayoutArithmetic(a, b value) (value, error) {
	shape, rows, err := broadcastShape(a, b)
	if err != nil {
		return value{}, err
	}
	swapped := a.layer == nil || b.layer != nil && len(a.indices) < len(b.indices) && c.Op != "Sub"
	if swapped {
		a, b = b, a
	}
	if !slices.Equal(a.withRank(len(shape)).shape, shape) {
		return value{}, unsupported("broadcasting the shape %v to %v", a.shape, shape)
	}
	a.shape, a.batchAxis = shape, rows
	if b.layer != nil {
		return c.combineViews(a, b)
	}
	return c.withConstant(a, b, swapped)
}

// withConstant applies the operator to x and the constant k. If swapped is true, k is the left
// operand.
func (c *call) withConstant(x, k value, swapped bool) (value, error) {
	if err := c.chargeBudgetLike(k, k.shape); err != nil {
		return value{}, err
	}
	factor, shift := slices.Repeat([]float32{1}, len(k.floats)), make([]float32, len(k.floats))
	switch {
	case c.Op == "Add":
		shift = k.floats
	case c.Op == "Sub" && swapped:
		factor, shift = times(factor, -1), k.floats
	case c.Op == "Sub":
		shift = times(k.floats, -1)
	case c.Op == "Mul":
		factor = k.floats
	default:
		for i, divisor := range k.floats {
			factor[i] /= divisor
		}
	}
	return c.scaled(x, k.shape, factor, shift)
}

// combineViews adds, subtracts or multiplies two computed values (views of layer outputs). The
// result has the shape of the first operand.
func (c *call) combineViews(a, b value) (value, error) {
	a, err := c.makeBijective(a)
	if err != nil {
		return value{}, err
	}
	perElement := len(b.indices) == len(a.indices)
	if b, err = c.broadcast(b, a.shape); err != nil {
		return value{}, err
	}
	if perElement && !slices.Equal(a.layer.positions(), b.layer.positions()) {
		a.layer = a.layer.flattened()
	}
	places, shape := make([]int32, len(a.indices)), a.layer.shape
	for i, place := range a.indices {
		places[place] = b.indices[i]
	}
	if !perElement {
		places, shape = perChannel(a, b.indices), []int{a.layer.channels()}
		if c.Op != "Mul" || places == nil {
			return value{}, unsupported("broadcasting a non-constant tensor (except to multiply each " +
				"channel by a factor)")
		}
	}
	second, err := c.arrangePortably(b.layer, places, shape)
	if err != nil {
		return value{}, err
	}
	kind := "add"
	switch n := second.channels(); c.Op {
	case "Mul":
		kind = "multiply"
	case "Sub":
		second = newLayer(nn.LayerSpec{Kind: "scale", Frozen: true}, shape, second)
		second.tensors = [][]float32{slices.Repeat([]float32{-1}, n), make([]float32, n)}
	}
	a.layer = newLayer(nn.LayerSpec{Kind: kind}, a.layer.shape, a.layer, second)
	return a, nil
}

// withRank returns v with leading axes of length 1 added until it has the given rank.
func (v value) withRank(rank int) value {
	more := max(0, rank-len(v.shape))
	v.shape = append(slices.Repeat([]int{1}, more), v.shape...)
	if v.batchAxis != noAxis {
		v.batchAxis += more
	}
	return v
}

// broadcastShape returns the shape that the values broadcast to, and the batch axis of that shape.
func broadcastShape(values ...value) (shape []int, rows int, err error) {
	rank, rows := 0, noAxis
	for _, v := range values {
		rank = max(rank, len(v.shape))
	}
	shape = slices.Repeat([]int{1}, rank)
	for _, v := range values {
		v = v.withRank(rank)
		for axis, length := range v.shape {
			if shape[axis] == 1 {
				shape[axis] = length
			} else if length != 1 && length != shape[axis] {
				return nil, 0, malformed("the shapes %v and %v cannot be broadcast together", shape, v.shape)
			}
		}
		if v.batchAxis != noAxis && rows != noAxis && v.batchAxis != rows {
			return nil, 0, errAcrossBatch
		}
		rows = max(rows, v.batchAxis)
	}
	if rows != noAxis && shape[rows] != 1 {
		return nil, 0, errAcrossBatch
	}
	return shape, rows, nil
}

// broadcast expands v to shape by repeating it along its axes of length 1.
func (b *builder) broadcast(v value, shape []int) (value, error) {
	if v = v.withRank(len(shape)); slices.Equal(v.shape, shape) {
		return v, nil
	}
	w, err := b.walkThrough(v)
	if err == nil {
		err = b.chargeBudgetLike(v, shape)
	}
	if err != nil {
		return value{}, err
	}
	for axis, length := range v.shape {
		if len(v.shape) != len(shape) || length != 1 && length != shape[axis] {
			return value{}, unsupported("broadcasting the shape %v to %v", v.shape, shape)
		}
		if length == 1 {
			w[axis] = make([]int, shape[axis])
		}
	}
	return b.take(v, w)
}
