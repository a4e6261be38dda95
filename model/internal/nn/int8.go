package nn

import "choir.example/model/internal/flat"

// quantisable is a layer that can compute in int8. Other layers, and those that return nil, compute
// in float32 with the dequantised weights.
type quantisable interface {
	int8(ts []flat.Int8Tensor) int8Layer
}

// int8Layer does what its layer does, with int8 weights. It quantises its input row by row and
// multiplies in integers.
type int8Layer interface {
	work(batch int) int                    // float32s that forward needs
	integers(batch int) (bytes, words int) // int8s and int32s that it needs
	forward(p *pass)
}

// NewInt8Predictor returns a predictor for the quantised tensors, which it keeps and only reads.
func NewInt8Predictor(network *Network, tensors []flat.Int8Tensor) *Predictor {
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
			flat.Dequantise(own[k], t, params)
		}
	}
	return newPredictor(network, params, replaced)
}
