package families

import "choir.example/model/internal/onnx"

// onnx adds the co-occurrence recommender to an ONNX graph. For each item in the input history, the
// graph builds a vector with the relative frequencies of the items that occur near it. A matrix
// product then sums these vectors, weighted by their position in the history.
func (c *counts) onnx(g *onnx.Graph, weights []onnx.Weight, input onnx.Value) onnx.Value {
	var scores onnx.Value
	if c.base != nil {
		scores = c.base.ONNX(g, weights, input)
	}
	places := len(c.positionWeights)
	there, spread := c.onnxNeighbours(g, weights, input)
	votes := g.Binary("Mul", there, g.Floats("votes", []int{places}, c.positionWeights))
	votes = g.Binary("Div", g.Binary("Mul", votes, g.Scalar(c.mixWeight())),
		g.Binary("Add", onnxRowSums(g, votes), g.Scalar(minProbability)))
	voted := g.Reshape(g.Binary("MatMul", g.Reshape(votes, 1, places), spread), c.items)
	var base string
	if c.base != nil {
		base = g.Op("Softmax", []string{scores.Name}, onnx.IntAttribute("axis", -1))
	} else {
		base = g.AddWeight(g.LayerWeights[2])
	}
	return c.onnxLog(g, g.Binary("Add", voted,
		g.Binary("Mul", g.Binary("Sub", g.Scalar(1), onnxRowSums(g, voted)), base)))
}

// onnxNeighbours returns, for each position of the input, whether it holds an item, and a vector
// with the weights of that item's neighbours.
func (c *counts) onnxNeighbours(
	g *onnx.Graph, weights []onnx.Weight, input onnx.Value,
) (there, spread string) {
	g.Layer, g.LayerWeights = c.name, weights[len(weights)-len(c.tensors):]
	places := len(c.positionWeights)
	ids := g.CastIDs(input)
	there = g.CastFloat(g.Binary("Greater", ids, g.Ints(0)))
	zeros := g.Binary("Mul", g.Reshape(there, places, 1),
		g.Floats("zeros", []int{c.items}, make([]float32, c.items)))
	neighbours := g.CastIDs(onnx.Value{Name: g.Gather(g.AddWeight(g.LayerWeights[1]), ids, 0)})
	spread = g.Op("ScatterElements",
		[]string{zeros, neighbours, g.LookUp(g.Table(g.LayerWeights[0]), ids,
			places)}, onnx.IntAttribute("axis", 2))
	return there, spread
}

func onnxRowSums(g *onnx.Graph, x string) string {
	return g.Op("ReduceSum", []string{x, g.Ints(1)}, onnx.IntAttribute("keepdims", 1))
}

func (c *counts) onnxLog(g *onnx.Graph, shares string) onnx.Value {
	logarithms := g.Unary("Log", g.Binary("Max", shares, g.Scalar(minProbability)))
	return onnx.Value{Name: logarithms, Shape: []int{c.items}}
}
