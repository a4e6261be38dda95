package model

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/model/kernel"
)

// Int8Tensor is a tensor of a quantised model. Weights are symmetric int8 with one scale for each
// output (Jacob et al. 2018, §2.1; Krishnamoorthi 2018, §3.1): w ≈ Scales[o]·Weights[o]. Embedding
// tables have one scale for each row. All other tensors stay float32.
type Int8Tensor struct {
	// outputs × inputs, so the last axis of the tensor's shape comes first; tables keep their order;
	// nil for other tensors
	Weights []int8
	Scales  []float32 // one for each output or row, finite; nil for other tensors
	Floats  []float32 // the values of other tensors
	Sparse  bool      // whether files leave out the weights that are 0
}

var errNoFloats = errors.New("it has no finite float parameters")

// Quantise rounds a network's finite weights to int8.
func Quantise(n *Network, params []float32) ([]Int8Tensor, error) {
	if n.IsExternal() {
		return nil, ErrExternal
	}
	if len(params) != n.Size() || !Finite(params) {
		return nil, errNoFloats
	}
	ts := n.Tensors()
	out := make([]Int8Tensor, len(ts))
	for i, t := range ts {
		body := t.toFile(params)
		scales := t.scales()
		if scales == 0 {
			out[i].Floats = body
			continue
		}
		k := t.Len() / scales
		out[i] = Int8Tensor{Weights: make([]int8, t.Len()), Scales: make([]float32, scales)}
		for o := range out[i].Scales {
			out[i].Scales[o] = kernel.QuantiseRow(out[i].Weights[o*k:(o+1)*k], body[o*k:(o+1)*k])
		}
	}
	return out, nil
}

// checkInt8 returns an error if the quantised tensors do not belong to the network.
func (n *Network) checkInt8(tensors []Int8Tensor) error {
	ts := n.Tensors()
	if len(tensors) != len(ts) {
		return fmt.Errorf("%d tensors, want %d", len(tensors), len(ts))
	}
	for i, t := range ts {
		q := &tensors[i]
		weights, scales, floats := 0, t.scales(), t.Len()
		if scales > 0 {
			weights, floats = t.Len(), 0
		}
		if len(q.Weights) != weights || len(q.Scales) != scales || len(q.Floats) != floats {
			return fmt.Errorf("%s does not fit the shape %v", t.Name, t.Shape)
		}
		if !Finite(q.Scales) || !Finite(q.Floats) {
			return fmt.Errorf("%s: a value is not finite", t.Name)
		}
		if slices.Contains(q.Weights, -128) {
			return fmt.Errorf("%s: a weight is -128, want -127 to 127", t.Name)
		}
	}
	return nil
}

// quantisable is a layer that can compute in int8. Other layers, and those that return nil, compute
// in float32 with the dequantised weights.
type quantisable interface {
	int8(ts []Int8Tensor) int8Layer
}

// int8Layer does what its layer does, with int8 weights. It quantises its input row by row and
// multiplies in integers.
type int8Layer interface {
	work(batch int) int                    // float32s that forward needs
	integers(batch int) (bytes, words int) // int8s and int32s that it needs
	forward(p *pass)
}

// dequantise writes the tensor's float values to their place in the flat parameters.
func (q Int8Tensor) dequantise(t Tensor, params []float32) {
	at := params[t.Offset:][:t.Len()]
	switch {
	case t.Table:
		for i := range at {
			at[i] = float32(q.Weights[i]) * q.Scales[i/t.Outputs()]
		}
		return
	case !t.Weight:
		copy(at, q.Floats)
		return
	}
	outputs := t.Outputs()
	inputs := t.Len() / outputs
	for i := range at {
		o := i % outputs
		at[i] = float32(q.Weights[o*inputs+i/outputs]) * q.Scales[o]
	}
}

// NewInt8Predictor returns a predictor for the quantised tensors, which it keeps and only reads.
func NewInt8Predictor(network *Network, tensors []Int8Tensor) *Predictor {
	params, replaced := make([]float32, network.Size()), make([]int8Layer, len(network.nodes))
	for i := range network.nodes {
		n := &network.nodes[i]
		own := tensors[:len(n.tensors())]
		tensors = tensors[len(own):]
		if q, ok := n.layer.(quantisable); ok {
			replaced[i] = q.int8(own)
		}
		if replaced[i] != nil {
			continue
		}
		for k, t := range n.named() {
			own[k].dequantise(t, params)
		}
	}
	return newPredictor(network, params, replaced)
}
