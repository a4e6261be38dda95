package nn

import (
	"choir.example/model/internal/flat"
	"choir.example/model/kernel"
)

// quantisable is a layer that can compute in int8. Other layers, and those that return nil, compute
// in float32 with the dequantised weights.
type quantisable interface {
	int8(ts []flat.Int8Tensor) int8Layer
}

// int8Layer does what its layer does, with int8 weights. It quantises its input row by row and
// multiplies in integers.
type int8Layer interface {
	work(batch int) int                   // float32s that forward needs
	intWork(batch int) (bytes, words int) // int8s and int32s that it needs
	forward(p *pass)
}

// NewInt8Predictor returns a predictor for the quantised tensors, which it keeps and only reads.
func NewInt8Predictor(network *Network, tensors []flat.Int8Tensor) *Predictor {
	params, replaced := make([][]float32, len(network.nodes)), make([]int8Layer, len(network.nodes))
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
		params[i] = make([]float32, n.size())
		for k, t := range n.tensors() {
			flat.Dequantise(own[k], t, params[i])
		}
	}
	return newPredictor(network, params, replaced)
}

// maxInt8Depth is the longest dot product that the kernel takes.
const maxInt8Depth = 1 << 16

// int8Matrix is a weight matrix, packed for int8 products.
type int8Matrix struct {
	inputs, outputs int
	parts           [][]int32 // packed parts of maxInt8Depth inputs; the last may be smaller
	scales          []float32
}

func newInt8Matrix(t flat.Int8Tensor, inputs, outputs int) int8Matrix {
	m := int8Matrix{inputs: inputs, outputs: outputs, scales: t.Scales}
	for lo := 0; lo < inputs; lo += maxInt8Depth {
		k := min(maxInt8Depth, inputs-lo)
		weights := t.Weights
		if k < inputs {
			weights = make([]int8, 0, outputs*k)
			for o := range outputs {
				weights = append(weights, t.Weights[o*inputs+lo:][:k]...)
			}
		}
		packed := make([]int32, kernel.PackedInt8(outputs, k))
		kernel.PackInt8(packed, weights, outputs, k)
		m.parts = append(m.parts, packed)
	}
	return m
}

// stride is the distance between quantised rows.
func (m *int8Matrix) stride() int { return kernel.Int8Stride(m.inputs) }

// sumsLen is the length of sums that multiply needs for a number of rows.
func (m *int8Matrix) sumsLen(rows int) int {
	if len(m.parts) == 1 {
		return 0
	}
	return (rows + 1) * m.outputs // with the products of a part
}

// multiply is out = act(x·W + bias) for quantised rows x, each with its own scale.
func (m *int8Matrix) multiply(
	out []float32, outStride int, x []int8, scales []float32, bias []float32, act kernel.Activation,
	sums []int32,
) {
	if len(m.parts) == 1 {
		l := kernel.Int8Layer{Inputs: m.inputs, Outputs: m.outputs, Packed: m.parts[0], Scales: m.scales,
			Bias: bias}
		l.Apply(matrix(out, outStride), x, scales, act)
		return
	}
	m.multiplyInParts(sums, x, len(scales))
	for i, scale := range scales {
		kernel.Rescale(out[i*outStride:][:m.outputs], sums[i*m.outputs:][:m.outputs], m.scales, bias,
			scale, act)
	}
}

// multiplyInParts multiplies part by part.
func (m *int8Matrix) multiplyInParts(sums []int32, x []int8, rows int) {
	part := sums[rows*m.outputs:][:m.outputs]
	for i := range rows {
		sum := sums[i*m.outputs:][:m.outputs]
		clear(sum)
		for p, packed := range m.parts {
			lo := p * maxInt8Depth
			k := min(maxInt8Depth, m.inputs-lo)
			kernel.ProductInt8(part, x[i*m.stride()+lo:][:kernel.Int8Stride(k)], packed, 1, m.outputs, k)
			for o, v := range part {
				sum[o] += v
			}
		}
	}
}

// quantiseRows quantises rows of n values, each with its own scale. The int8 rows lie stride apart.
func quantiseRows(q []int8, stride int, scales, x []float32, n int) {
	for i := range scales {
		scales[i] = kernel.QuantiseRow(q[i*stride:][:n], x[i*n:][:n])
	}
}
