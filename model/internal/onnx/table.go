package onnx

import "slices"

// table is an embedding table in a graph.
type table struct {
	Floats        string // or
	int8s, scales string // one scale for each row
	dim           int
}

func (g *Graph) Table(w Weight) table {
	t := table{dim: w.Shape[1]}
	if w.int8s == nil {
		t.Floats = g.Put(w)
	} else {
		t.int8s, t.scales = g.putInt8(w)
	}
	return t
}

// LookUp returns the rows that ids of the given shape name. It dequantises only these.
func (g *Graph) LookUp(t table, ids string, shape ...int) string {
	if t.Floats != "" {
		return g.Gather(t.Floats, ids, 0)
	}
	ids = g.Reshape(ids)
	in := []string{g.Gather(t.int8s, ids, 0), g.Gather(t.scales, ids, 0)}
	return g.Reshape(g.Op("DequantizeLinear", in, IntAttribute("axis", 0)),
		append(slices.Clone(shape), t.dim)...)
}
