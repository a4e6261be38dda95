package nn

import (
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// view gives the same values another shape. It computes nothing and shares its input's memory.
type view struct {
	stateless
	shape []int
}

func newFlatten(_ LayerSpec, in [][]int) (layer, error) {
	return view{shape: []int{flat.Values(in[0])}}, nil
}

func (v view) output() []int  { return v.shape }
func (v view) flops() int64   { return 0 }
func (v view) forward(*pass)  {}
func (v view) backward(*pass) {}

func (v view) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	return onnx.Value{Name: g.Reshape(g.Last(in[0]), v.shape...), Shape: v.shape}
}
