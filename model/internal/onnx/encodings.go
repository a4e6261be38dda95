package onnx

import "choir.example/internal/data/schemas"

// number returns the features of numeric column i.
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
		return g.Op("Where", []string{missing, g.Scalar(0), g.bin(x, p)})
	}
	// Ramps that the column does not use have the slope 0, and so has the input for a missing value.
	width, ramps := schemas.WidthOf(s, c), len(p.Slopes)
	padded := func(what string, v []float32) string {
		return g.Floats(what, []int{width}, append(v[:len(v):len(v)], make([]float32, width-len(v))...))
	}
	x = g.Binary("Min", g.Binary("Max", x, padded("from", p.Edges[:ramps])), padded("to", p.Edges[1:]))
	x = g.Binary("Mul", g.Binary("Sub", x, padded("centres", p.Centres)), padded("slopes", p.Slopes))
	instead := padded("missing", append(make([]float32, width-1), p.Missing))
	return g.Op("Where", []string{missing, instead, x})
}

// bin returns the number of a value's bin: that of all edges, less those above it. The first bin
// has no lower end.
func (g *Graph) bin(x string, p *schemas.Pieces) string {
	n := len(p.Edges)
	above := g.CastFloat(g.Binary("Less", x, g.Floats("edges", []int{n}, p.Edges)))
	count := g.Binary("ReduceSum", above, g.Ints(1))
	return g.Binary("Max", g.Binary("Sub", g.Scalar(float32(n)), count), g.Scalar(1))
}

// oneHotToID returns the place of the one among n values, from 1, or 0 if all are zeros.
func (g *Graph) oneHotToID(hot string, n int) string {
	places := make([]float32, n)
	for k := range places {
		places[k] = float32(k + 1)
	}
	return g.Binary("MatMul", hot, g.Floats("places", []int{n, 1}, places))
}

// oneHotToIndex returns the place of the one among n values, from 0, or missing if all are zeros.
func (g *Graph) oneHotToIndex(hot string, n int, missing float32) string {
	at := g.Binary("Sub", g.oneHotToID(hot, n), g.Scalar(1))
	return g.Op("Where", []string{g.Binary("Less", at, g.Scalar(0)), g.Scalar(missing), at})
}

// optionalBoolean returns the features of boolean column i, whose input is a float: 0 for false,
// NaN for a missing value, and otherwise true.
func (g *Graph) optionalBoolean(s *schemas.Schema, t *schemas.Statistics, i int) string {
	c, instead := &s.Columns[i], float32(0)
	if schemas.IsRaw(s) {
		instead = schemas.MissingOf(t, i)
	}
	x := g.CastFloat(g.Binary("Greater", g.Unary("Abs", c.Name), g.Scalar(0)))
	x = g.boolean(x, schemas.WidthOf(s, c), s.Bins() != nil)
	return g.Op("Where", []string{g.Unary("IsNaN", c.Name), g.Scalar(instead), x})
}

// boolean returns the features of x, which is 0 or 1: itself, one-hot, or its bin.
func (g *Graph) boolean(x string, width int, binned bool) string {
	switch {
	case binned:
		return g.Binary("Add", x, g.Scalar(1))
	case width == 2:
		return g.Op("Concat", []string{g.Binary("Sub", g.Scalar(1), x), x}, IntAttribute("axis", 1))
	}
	return x
}
