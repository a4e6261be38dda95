package nn

import (
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
)

// quantisable is implemented by layers that can compute in int8. Other layers, and layers whose
// int8 method returns nil, compute in float32 with dequantised weights.
type quantisable interface {
	int8(ts []flat.Int8Tensor) int8Layer
}

// int8Layer is the forward pass of a layer with int8 weights. It quantises its input row by row and
// multiplies in integer arithmetic.
type int8Layer interface {
	// work returns the number of temporary float32 values that the forward pass needs.
	work(batch int) int
	// intWork returns the numbers of temporary int8 and int32 values that the forward pass needs.
	intWork(batch int) (bytes, words int)
	forward(p *pass)
}

// NewInt8Predictor returns a predictor for the quantised tensors. The predictor keeps a reference
// to the tensors but does not modify them.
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

// maxInt8Depth is the maximum length of a dot product in the int8 kernel.
const maxInt8Depth = 1 << 16

// int8Matrix is a weight matrix, packed for int8 products.
type int8Matrix struct {
	inputs, outputs int
	// parts holds the packed weights, split into blocks of at most maxInt8Depth inputs each. All
	// parts have the same scales and bias.
	parts []kernel.Int8Layer
}

func newInt8Matrix(t flat.Int8Tensor, bias []float32, inputs, outputs int) int8Matrix {
	m := int8Matrix{inputs: inputs, outputs: outputs}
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
		m.parts = append(m.parts,
			kernel.Int8Layer{Inputs: k, Outputs: outputs, Packed: packed, Scales: t.Scales, Bias: bias})
	}
	return m
}

// stride returns the distance in bytes between quantised input rows.
func (m *int8Matrix) stride() int { return kernel.Int8Stride(m.inputs) }

// sumsLen returns the number of temporary int32 values that m.multiply needs for the given number
// of input rows.
func (m *int8Matrix) sumsLen(rows int) int {
	if len(m.parts) == 1 {
		return 0
	}
	// The extra row is scratch space for the partial result of one block of weights.
	return (rows + 1) * m.outputs
}

// multiply computes out = act(x·W + bias) for the quantised rows x, each of which has its own
// scale.
func (m *int8Matrix) multiply(
	out []float32, outStride int, x []int8, scales []float32, act kernel.Activation, sums []int32,
) {
	l := &m.parts[0]
	if len(m.parts) == 1 {
		l.Apply(matrix(out, outStride), x, scales, act)
		return
	}
	m.multiplyInParts(sums, x, len(scales))
	for i, scale := range scales {
		kernel.Rescale(out[i*outStride:][:m.outputs], sums[i*m.outputs:][:m.outputs], l.Scales, l.Bias,
			scale, act)
	}
}

// multiplyInParts multiplies the rows x by a weight matrix that is split into several blocks. It
// adds up the integer products of the blocks, and stores the totals in `sums`.
func (m *int8Matrix) multiplyInParts(sums []int32, x []int8, rows int) {
	part := sums[rows*m.outputs:][:m.outputs]
	for i := range rows {
		sum := sums[i*m.outputs:][:m.outputs]
		clear(sum)
		for p, l := range m.parts {
			row := x[i*m.stride()+p*maxInt8Depth:][:kernel.Int8Stride(l.Inputs)]
			kernel.ProductInt8(part, row, l.Packed, 1, m.outputs, l.Inputs)
			for o, v := range part {
				sum[o] += v
			}
		}
	}
}

// quantiseRows quantises the rows of x into q, and stores each row's scale in `scales`. A row has n
// values. In q, the rows start `stride` bytes apart.
func quantiseRows(q []int8, stride int, scales, x []float32, n int) {
	for i := range scales {
		scales[i] = kernel.QuantiseRow(q[i*stride:][:n], x[i*n:][:n])
	}
}
