package model

import "slices"

// A graph stops with an error if an id is not in its table, while a Predictor reads zeros. But -1
// means the last row and -2 the one before it, as in ONNX's Gather.

// ids returns a value of ids as int64.
func (g *onnxGraph) ids(v onnxValue) string {
	if v.ids {
		return v.name
	}
	return g.op("Cast", []string{v.name}, intAttribute("to", int(onnxInt64)))
}

// gather picks elements along an axis.
func (g *onnxGraph) gather(from, indices string, axis int) string {
	return g.op("Gather", []string{from, indices}, intAttribute("axis", axis))
}

// table is an embedding table in a graph.
type table struct {
	floats        string // or
	int8s, scales string // one scale for each row
	dim           int
}

func (g *onnxGraph) table(w onnxWeight) table {
	t := table{dim: w.shape[1]}
	if w.int8s == nil {
		t.floats = g.put(w)
	} else {
		t.int8s, t.scales = g.putInt8(w)
	}
	return t
}

// lookUp returns the rows that ids of the given shape name. It dequantises only these.
func (g *onnxGraph) lookUp(t table, ids string, shape ...int) string {
	if t.floats != "" {
		return g.gather(t.floats, ids, 0)
	}
	ids = g.reshape(ids)
	in := []string{g.gather(t.int8s, ids, 0), g.gather(t.scales, ids, 0)}
	return g.reshape(g.op("DequantizeLinear", in, intAttribute("axis", 0)),
		append(slices.Clone(shape), t.dim)...)
}

func (e *embedding) onnx(g *onnxGraph, in []onnxValue) onnxValue {
	ids, last := g.ids(in[0]), len(in[0].shape)
	before := in[0].shape[: last-1 : last-1] // appending copies
	if len(e.tables) == 1 {
		picked := g.gather(ids, g.ints(e.columns...), last)
		return onnxValue{name: g.lookUp(g.table(g.own[0]), picked, append(before, len(e.columns))...),
			shape: e.shape}
	}
	var parts []string
	for j, c := range e.columns {
		picked := g.reshape(g.gather(ids, g.ints(c), last), before...)
		parts = append(parts, g.lookUp(g.table(g.own[j]), picked, before...))
	}
	return onnxValue{name: g.op("Concat", parts, intAttribute("axis", last)), shape: e.shape}
}

// onnx sums the rows of a bag by a product with a vector of votes that is 0 for padding.
func (b *embeddingBag) onnx(g *onnxGraph, in []onnxValue) onnxValue {
	ids := g.reshape(g.ids(in[0]), b.bag)
	rows := g.lookUp(g.table(g.own[0]), ids, b.bag)
	counts := g.op("Cast",
		[]string{g.binary("Greater", ids, g.constant(g.inner("zero"), onnxInt64, nil, make([]byte, 8)))},
		intAttribute("to", int(onnxFloat)))
	counts = g.binary("Mul", g.reshape(counts, 1, b.bag), g.floats("votes", []int{b.bag}, b.votes))
	sum := g.binary("MatMul", counts, rows)
	if b.mean {
		n := g.op("ReduceSum", []string{counts, g.ints(2)}, intAttribute("keepdims", 1))
		sum = g.binary("Div", sum, g.binary("Max", n, g.scalar(b.votes[0])))
	}
	return onnxValue{name: g.reshape(sum, b.shape...), shape: b.shape}
}

func (f factorisation) onnx(g *onnxGraph, in []onnxValue) onnxValue {
	p, ofUser := g.split(g.reshape(in[0].name, 1, f.dim), f.dim-1, 1)
	q, ofItem := g.split(g.reshape(in[1].name, f.items, f.dim), f.dim-1, 1)
	score := g.binary("MatMul", q, g.transpose(p, 0, 2, 1))
	score = g.binary("Add", g.binary("Add", score, ofItem), ofUser)
	score = g.binary("Add", score, g.put(g.own[0]))
	return onnxValue{name: g.reshape(score, f.items), shape: f.output()}
}

// split cuts the last axis in two.
func (g *onnxGraph) split(x string, left, right int) (string, string) {
	out := []string{g.inner("left"), g.inner("right")}
	in := []string{x, g.ints(left, right)}
	g.operators = append(g.operators,
		onnxOperator("Split", "", in, out, []onnxAttribute{intAttribute("axis", -1)}))
	return out[0], out[1]
}

// onnx spreads the neighbours of each place of the history over all items, and adds up the places
// by a product with their votes.
func (c *counts) onnx(g *onnxGraph, in []onnxValue) onnxValue {
	places := len(c.votes)
	ids := g.ids(in[0])
	there := g.float(g.binary("Greater", ids, g.ints(0)))
	zeros := g.binary("Mul", g.reshape(there, places, 1),
		g.floats("zeros", c.output(), make([]float32, c.items)))
	neighbours := g.ids(onnxValue{name: g.gather(g.put(g.own[1]), ids, 0)})
	spread := g.op("ScatterElements",
		[]string{zeros, neighbours, g.lookUp(g.table(g.own[0]), ids, places)}, intAttribute("axis", 2))
	sum := func(x string) string {
		return g.op("ReduceSum", []string{x, g.ints(1)}, intAttribute("keepdims", 1))
	}
	votes := g.binary("Mul", there, g.floats("votes", []int{places}, c.votes))
	votes = g.binary("Div", g.binary("Mul", votes, g.scalar(c.share())),
		g.binary("Add", sum(votes), g.scalar(rarest)))
	voted := g.reshape(g.binary("MatMul", g.reshape(votes, 1, places), spread), c.items)
	var base string
	if c.mixed {
		base = g.op("Softmax", []string{in[1].name}, intAttribute("axis", -1))
	} else {
		base = g.put(g.own[2])
	}
	all := g.binary("Add", voted, g.binary("Mul", g.binary("Sub", g.scalar(1), sum(voted)), base))
	return onnxValue{name: g.unary("Log", g.binary("Max", all, g.scalar(rarest))), shape: c.output()}
}
