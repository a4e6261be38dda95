package nn

import (
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// reshape is a layer that changes only the shape of its input. It computes nothing and shares its
// input's memory.
type reshape struct {
	stateless
	shape []int
}

func newFlatten(_ LayerSpec, in [][]int) (layer, error) {
	return reshape{shape: []int{flat.NumElements(in[0])}}, nil
}

func (v reshape) output() []int  { return v.shape }
func (v reshape) flops() int64   { return 0 }
func (v reshape) forward(*pass)  {}
func (v reshape) backward(*pass) {}

func (v reshape) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	return onnx.Value{Name: g.Reshape(g.ToChannelsLast(in[0]), v.shape...), Shape: v.shape}
}
