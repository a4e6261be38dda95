package onnx

import (
	"encoding/base64"
	"slices"

	"choir.example/internal/encoding/raw"
	"choir.example/model/internal/flat"
)

// Weight is a float32 or int8 parameter tensor that is to be added to a graph. Weight matrices have
// the output axis first.
type Weight struct {
	Name   string
	Shape  []int
	Floats []float32
	int8s  []int8
	scales []float32 // quantisation scales of the int8 values, one per index along `axis`
	axis   int
}

// Transposed returns the weight with its axes permuted to the given order.
func (w Weight) Transposed(axes ...int) Weight {
	shape := make([]int, len(axes))
	for i, a := range axes {
		shape[i] = w.Shape[a]
	}
	if w.int8s != nil {
		w.int8s = Permuted(w.int8s, w.Shape, axes)
	} else {
		w.Floats = Permuted(w.Floats, w.Shape, axes)
	}
	w.Shape, w.axis = shape, slices.Index(axes, w.axis)
	return w
}

// Permuted returns a copy of x, a row-major array of the given shape, with its axes permuted to the
// order in axes.
func Permuted[T any](x []T, shape, axes []int) []T {
	strides := make([]int, len(shape))
	for i, n := len(shape)-1, 1; i >= 0; i-- {
		strides[i] = n
		n *= shape[i]
	}
	out := make([]T, 0, len(x))
	var walk func(depth, at int)
	walk = func(depth, at int) {
		if depth == len(axes) {
			out = append(out, x[at])
			return
		}
		for range shape[axes[depth]] {
			walk(depth+1, at)
			at += strides[axes[depth]]
		}
	}
	walk(0, 0)
	return out
}

// ReorderBlocks splits the weight into equal blocks along its first axis, and returns it with the
// blocks in the given order.
func (w Weight) ReorderBlocks(order ...int) Weight {
	w.Floats, w.int8s, w.scales = Reordered(w.Floats, order), Reordered(w.int8s, order),
		Reordered(w.scales, order)
	return w
}

func Reordered[T any](x []T, order []int) []T {
	if x == nil {
		return nil
	}
	n := len(x) / len(order)
	out := make([]T, 0, len(x))
	for _, b := range order {
		out = append(out, x[b*n:][:n]...)
	}
	return out
}

// Unsqueezed returns the weight with an additional first axis of length 1.
func (w Weight) Unsqueezed() Weight {
	w.Shape, w.axis = append([]int{1}, w.Shape...), w.axis+1
	return w
}

// AddWeight adds a weight to the graph; int8 weights are followed by a DequantizeLinear.
func (g *Graph) AddWeight(w Weight) string {
	if w.int8s == nil {
		return g.Constant(g.uniqueName(w.Name), Float, w.Shape, raw.Bytes(w.Floats))
	}
	q, scales := g.addInt8Weight(w)
	return g.Op("DequantizeLinear", []string{q, scales}, IntAttribute("axis", w.axis))
}

// These names are used in exported ONNX files. `Description` is the key of the metadata property
// that describes the model. `Scales` is the suffix that is appended to an int8 tensor's name to
// name its quantisation scales.
const (
	Description = "choir"
	Scales      = ".scale"
)

// StoreInMetadata stores a tensor in the ONNX file's metadata, so that an import can restore it.
// Use it for a tensor that is not in the graph itself, because the graph holds only values derived
// from it.
func (g *Graph) StoreInMetadata(name string, values []float32) {
	g.metadata = append(g.metadata,
		property(Description+":"+name, base64.StdEncoding.EncodeToString(raw.Bytes(values))))
}

// FromMetadata returns the tensor that StoreInMetadata stored under name. The result is empty if
// the entry is missing or invalid.
func FromMetadata(metadata map[string]string, name string) []float32 {
	b, err := base64.StdEncoding.DecodeString(metadata[Description+":"+name])
	if err != nil {
		return nil
	}
	values := make([]float32, len(b)/4)
	copy(raw.Bytes(values), b)
	return values
}

// addInt8Weight adds int8 weights and their scales.
func (g *Graph) addInt8Weight(w Weight) (q, scales string) {
	q = g.Constant(g.uniqueName(w.Name), Int8, w.Shape, raw.Bytes(w.int8s))
	return q, g.Constant(g.uniqueName(w.Name+Scales), Float, []int{len(w.scales)},
		raw.Bytes(w.scales))
}

// Weights returns a model's tensors for export. It uses the quantised tensors if they are not nil,
// and the float32 params otherwise.
func Weights(l flat.Layout, params []float32, quantised []flat.Int8Tensor) []Weight {
	all := make([]Weight, len(l))
	for i, t := range l {
		w := &all[i]
		w.Name, w.Shape = t.Name, flat.FileShape(t)
		if quantised == nil {
			w.Floats = flat.ToFile(t, params)
		} else {
			w.Floats, w.int8s, w.scales = quantised[i].Floats, quantised[i].Weights, quantised[i].Scales
		}
	}
	return all
}

// table is an embedding table in a graph.
type table struct {
	floats        string // name of the float32 tensor; empty for an int8 table
	int8s, scales string // names of the int8 tensor and its per-row scales; empty for a float32 table
	dim           int
}

func (g *Graph) Table(w Weight) table {
	t := table{dim: w.Shape[1]}
	if w.int8s == nil {
		t.floats = g.AddWeight(w)
	} else {
		t.int8s, t.scales = g.addInt8Weight(w)
	}
	return t
}

// LookUp adds an embedding lookup to the graph, which selects rows of the table t by id. `shape` is
// the shape of one example's ids. For an int8 table, only the selected rows are dequantised.
func (g *Graph) LookUp(t table, ids string, shape ...int) string {
	if t.floats != "" {
		return g.Gather(t.floats, ids, 0)
	}
	ids = g.Reshape(ids)
	in := []string{g.Gather(t.int8s, ids, 0), g.Gather(t.scales, ids, 0)}
	return g.Reshape(g.Op("DequantizeLinear", in, IntAttribute("axis", 0)),
		append(slices.Clone(shape), t.dim)...)
}
