package onnx

import "choir.example/internal/data/schemas"

// number adds the ONNX operators that turn numeric column i into features, and returns the name of
// their output.
func (g *Graph) number(s *schemas.Schema, t *schemas.Statistics, i int) string {
	c, p := &s.Columns[i], schemas.PiecesOf(t, i)
	if schemas.IsRaw(s) {
		return g.Op("Where",
			[]string{g.Unary("IsNaN", c.Name), g.Scalar(schemas.MissingOf(t, i)), g.clipToRange(c)})
	}
	if p == nil {
		return g.numeric(c, t, i)
	}
	x, missing := c.Name, g.Unary("IsNaN", c.Name)
	if p.Origin != 0 {
		x = g.Binary("Sub", x, g.Scalar(float32(p.Origin)))
	}
	if s.Inputs() != schemas.InputsPiecewise {
		return g.Op("Where", []string{missing, g.Scalar(0), g.bin(x, schemas.BinStarts(t, i))})
	}
	// The piecewise-linear encoding produces one feature per segment. The column may have extra
	// features, such as a missing-value indicator. Pad the slopes with zeros for those extra
	// features.
	width, ramps := schemas.WidthOf(s, c), len(p.Slopes)
	padded := func(what string, v []float32) string {
		return g.Floats(what, []int{width}, append(v[:len(v):len(v)], make([]float32, width-len(v))...))
	}
	x = g.Binary("Min", g.Binary("Max", x, padded("from", p.Edges[:ramps])), padded("to", p.Edges[1:]))
	x = g.Binary("Mul", g.Binary("Sub", x, padded("centres", p.Centres)), padded("slopes", p.Slopes))
	instead := padded("missing", append(make([]float32, width-1), p.Missing))
	return g.Op("Where", []string{missing, instead, x})
}

// bin adds the operators that compute the 1-based bin number of x. The bin number is the count of
// edges that are less than or equal to x. Values below the first edge also fall into bin 1.
func (g *Graph) bin(x string, edges []float32) string {
	n := len(edges)
	above := g.CastFloat(g.Binary("Less", x, g.Floats("edges", []int{n}, edges)))
	count := g.Binary("ReduceSum", above, g.Ints(1))
	return g.Binary("Max", g.Binary("Sub", g.Scalar(float32(n)), count), g.Scalar(1))
}

// oneHotToID converts a one-hot vector of n values to its 1-based index, or to 0 if all values are
// zero.
func (g *Graph) oneHotToID(hot string, n int) string {
	places := make([]float32, n)
	for k := range places {
		places[k] = float32(k + 1)
	}
	return g.Binary("MatMul", hot, g.Floats("places", []int{n, 1}, places))
}

// oneHotToIndex converts a one-hot vector of n values to its 0-based index. If the vector is all
// zeros, the result is the value of `missing`.
func (g *Graph) oneHotToIndex(hot string, n int, missing float32) string {
	at := g.Binary("Sub", g.oneHotToID(hot, n), g.Scalar(1))
	return g.Op("Where", []string{g.Binary("Less", at, g.Scalar(0)), g.Scalar(missing), at})
}

// optionalBoolean returns the features of boolean column i. The input is a float: 0 means false,
// NaN means missing, and any other value means true.
func (g *Graph) optionalBoolean(s *schemas.Schema, t *schemas.Statistics, i int) string {
	c, instead := &s.Columns[i], float32(0)
	if schemas.IsRaw(s) {
		instead = schemas.MissingOf(t, i)
	}
	x := g.CastFloat(g.Binary("Greater", g.Unary("Abs", c.Name), g.Scalar(0)))
	x = g.boolean(x, schemas.WidthOf(s, c), s.Bins() != nil)
	return g.Op("Where", []string{g.Unary("IsNaN", c.Name), g.Scalar(instead), x})
}

// boolean adds the ONNX operators that encode x, which is 0 or 1. If `binned` is true, the result
// is the bin number x+1. Otherwise, if `width` is 2, the result is a one-hot vector. In all other
// cases it is x itself.
func (g *Graph) boolean(x string, width int, binned bool) string {
	switch {
	case binned:
		return g.Binary("Add", x, g.Scalar(1))
	case width == 2:
		return g.Op("Concat", []string{g.Binary("Sub", g.Scalar(1), x), x}, IntAttribute("axis", 1))
	}
	return x
}
