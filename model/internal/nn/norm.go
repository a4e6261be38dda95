package nn

import (
	"math"
	"math/rand/v2"

	"choir.example/internal/config/setting"
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// norm is a layer that normalises groups of channels to mean 0 and standard deviation 1, separately
// for each example, and then scales and shifts each channel. Group norm (Wu and He 2018, §3.1)
// computes its statistics over all positions of an image. Layer norm (Ba et al. 2016, §3) computes
// them over the channels of each position.
//
// Batch norm is deliberately not supported. Its running means come from a node's own examples, but
// are not part of the gradient and are not clipped. Averaging them over nodes with different data
// also makes models worse (Hsieh et al. 2020, The Non-IID Data Quagmire, §5, which finds that group
// norm is not affected; Reddi et al. 2021 train federated ResNets with group norm for that reason).
// Finally, batch norm couples the examples in a batch, which rules out per-example gradient
// clipping.
type norm struct {
	shape []int
	// outer is the number of parts of an example that are normalised separately. It is 1 for group
	// norm, and the number of positions (pixels or time steps) for layer norm.
	outer int
	// The values that are normalised in one pass (an example, or one position for layer norm) are
	// treated as a matrix. `rows` and `width` are its dimensions. A matrix row holds all channels
	// of one or more positions.
	rows     int
	width    int
	channels int
	groups   int
	// `positions` is the number of pixels or time steps that are normalised together.
	positions int
}

func newGroupNorm(l LayerSpec, in [][]int) (layer, error) {
	shape := in[0]
	c := shape[len(shape)-1]
	if l.Groups < 1 || c%l.Groups != 0 {
		return nil, setting.Errorf("groups", " is %d; expected a positive divisor of the %d channels",
			l.Groups, c)
	}
	n := norm{shape: shape, outer: 1, rows: 1, width: c, channels: c, groups: l.Groups,
		positions: flat.NumElements(shape) / c}
	if len(shape) == 3 {
		n.rows, n.width = shape[0], shape[1]*c
	} else {
		n.rows = n.positions
	}
	return &n, nil
}

func newLayerNorm(_ LayerSpec, in [][]int) (layer, error) {
	shape := in[0]
	c := shape[len(shape)-1]
	return &norm{shape: shape, outer: flat.NumElements(shape) / c, rows: 1, width: c, channels: c,
		groups:    1,
		positions: 1}, nil
}

// normEpsilon is added to the variance to avoid division by zero for constant inputs.
const normEpsilon = 1e-5

func (n *norm) output() []int { return n.shape }
func (n *norm) size() int     { return 2 * n.channels }
func (n *norm) flops() int64  { return 8 * int64(flat.NumElements(n.shape)) }

func (n *norm) tensors() []flat.Tensor {
	return []flat.Tensor{
		{Name: "gain", Shape: []int{n.channels}},
		{Name: "bias", Shape: []int{n.channels}, Offset: n.channels},
	}
}

func (n *norm) init(params []float32, _ *rand.Rand) {
	for i := range n.channels {
		params[i], params[n.channels+i] = 1, 0
	}
}

// scratch returns the number of values that the layer saves for the backward pass. It saves the
// normalised values and each group's inverse standard deviation.
func (n *norm) scratch(batch int) int {
	return batch * (flat.NumElements(n.shape) + n.outer*n.groups)
}

// work returns the size of the temporary buffer. The buffer holds three scratch rows, the values of
// one example (or of one position, for layer norm), and per-channel sums.
func (n *norm) work(int) int { return 3*n.width + n.rows*n.width + 4*n.channels }

// groupSize returns the number of values in one separately normalised part of an example.
func (n *norm) groupSize() int { return n.rows * n.width }

func (n *norm) forward(p *pass) {
	size, parts := n.groupSize(), p.n*n.outer
	work := p.work[3*n.width:]
	for i := range parts {
		hat, inverse := work[:size], work[size:][:n.groups]
		if p.train {
			hat, inverse = p.scratch[i*size:][:size], p.scratch[len(p.scratch)-(i+1)*n.groups:][:n.groups]
		}
		n.normalise(hat, inverse, p.in[0][i*size:][:size], p.work[:3*n.width], work[size+n.groups:])
		n.scaleAndShift(p.out[i*size:][:size], hat, p.params, p.work[:3*n.width])
	}
}

// normalise standardises each group of channels in x to mean 0 and standard deviation 1, and writes
// the result to `hat`. It writes each group's inverse standard deviation to `inverse`.
func (n *norm) normalise(hat, inverse, x, tiles, sums []float32) {
	c, perGroup := n.channels, float32(n.positions*n.channels/n.groups)
	shift, squares := sums[:c], tiles[n.width:][:n.width]
	clear(shift)
	kernel.AddColumnSums(shift, x, n.positions, c, -1/perGroup)
	n.reduceGroups(shift, nil)
	tile(tiles[:n.width], shift)
	clear(squares)
	for at := 0; at < len(x); at += n.width {
		row := hat[at:][:n.width]
		kernel.Add(row, x[at:][:n.width], tiles[:n.width])
		kernel.AddProduct(squares, row, row)
	}
	scale := sums[:c]
	clear(scale)
	kernel.AddColumnSums(scale, squares, n.width/c, c, 1/perGroup)
	n.reduceGroups(scale, func(group int, variance float32) float32 {
		inverse[group] = float32(1 / math.Sqrt(float64(variance)+normEpsilon))
		return inverse[group]
	})
	tile(tiles[:n.width], scale)
	for at := 0; at < len(x); at += n.width {
		row := hat[at:][:n.width]
		kernel.Multiply(row, row, tiles[:n.width])
	}
}

// reduceGroups sums the values in v over each group of channels, and overwrites every value in the
// group with that sum. The optional callback transforms each sum before it is stored.
func (n *norm) reduceGroups(v []float32, of func(group int, sum float32) float32) {
	size := n.channels / n.groups
	for g := range n.groups {
		group := v[g*size:][:size]
		sum := kernel.Sum(group)
		if of != nil {
			sum = of(g, sum)
		}
		for i := range group {
			group[i] = sum
		}
	}
}

// scaleAndShift multiplies the normalised values (hat) by each channel's gain, adds the channel's
// bias, and writes the result to out.
func (n *norm) scaleAndShift(out, hat, params, tiles []float32) {
	gain, bias := tiles[:n.width], tiles[n.width:][:n.width]
	tile(gain, params[:n.channels])
	tile(bias, params[n.channels:])
	for at := 0; at < len(out); at += n.width {
		row := out[at:][:n.width]
		kernel.Multiply(row, hat[at:][:n.width], gain)
		kernel.Add(row, row, bias)
	}
}

// backward computes the gradients as in Ioffe and Szegedy 2015, §3, but takes means over a group of
// channels rather than a batch. The input gradient is (d - mean(d) - h·mean(d·h)) / σ. Here h is
// the normalised values, d is the output gradient times the gain, and σ is the standard deviation.
func (n *norm) backward(p *pass) {
	c, size := n.channels, n.groupSize()
	products := p.work[3*n.width:][:size]
	// totals accumulates the gradients of the gain and the bias over the whole batch.
	totals := p.work[3*n.width+size:][:2*c]
	sums := p.work[3*n.width+size+2*c:][:2*c]
	clear(totals)
	for i := range p.n * n.outer {
		dout, hat := p.dout[i*size:][:size], p.scratch[i*size:][:size]
		kernel.Multiply(products, dout, hat)
		clear(sums)
		kernel.AddColumnSums(sums[:c], products, n.positions, c, 1)
		kernel.AddColumnSums(sums[c:], dout, n.positions, c, 1)
		kernel.Add(totals, totals, sums)
		if p.din[0] != nil {
			inverse := p.scratch[len(p.scratch)-(i+1)*n.groups:][:n.groups]
			n.backwardInput(p, i, sums, inverse)
		}
	}
	p.biasGrad(0, 2*c, totals, 1)
}

// backwardInput computes the input gradient for a whole example (group norm) or for one position
// (layer norm). The `sums` argument holds two sums for each channel. Its first half holds the sums
// of (output gradient × normalised value). Its second half holds the sums of the output gradient.
func (n *norm) backwardInput(p *pass, part int, sums, inverse []float32) {
	c, size, perGroup := n.channels, n.groupSize(), float32(n.positions*n.channels/n.groups)
	fromDout, fromHat, constant := p.work[:n.width], p.work[n.width:][:n.width],
		p.work[2*n.width:][:n.width]
	gain := p.params[:c]
	kernel.Multiply(sums[:c], sums[:c], gain)
	kernel.Multiply(sums[c:], sums[c:], gain)
	mean := func(group int, sum float32) float32 { return -sum / perGroup * inverse[group] }
	n.reduceGroups(sums[:c], mean)
	n.reduceGroups(sums[c:], mean)
	tile(fromHat, sums[:c])
	tile(constant, sums[c:])
	for i := range c {
		fromDout[i] = gain[i] * inverse[i/(c/n.groups)]
	}
	tile(fromDout[c:], fromDout[:c])
	for at := part * size; at < (part+1)*size; at += n.width {
		din, dout, hat := p.din[0][at:][:n.width], p.dout[at:][:n.width], p.scratch[at:][:n.width]
		if !p.accumulate[0] {
			clear(din)
		}
		kernel.AddProduct(din, dout, fromDout)
		kernel.AddProduct(din, hat, fromHat)
		kernel.Add(din, din, constant)
	}
}

// onnx exports the layer. ONNX opset 13 has neither group norm nor layer norm. The exported graph
// therefore reshapes the input to one row per group of channels, and applies InstanceNormalization.
func (n *norm) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	switch v := in[0]; {
	case n.positions == 1: // normalise only over the channels of each position
		hat := g.Reshape(n.onnxGroupNorm(g, g.Reshape(g.ToChannelsLast(v), n.groups,
			n.channels/n.groups)),
			n.shape...)
		return onnx.Value{Name: affine(g, hat, n.channels), Shape: n.shape}
	case len(n.shape) == 3:
		hat := n.onnxGroupNorm(g, g.Reshape(g.ToChannelsFirst(v), n.groups,
			flat.NumElements(n.shape)/n.groups))
		hat = g.Reshape(hat, n.channels, n.shape[0], n.shape[1])
		return imageValue(affine(g, hat, n.channels, 1, 1), n.shape)
	default: // the input is a sequence
		hat := n.onnxGroupNorm(g,
			g.Reshape(g.Transpose(v.Name, 0, 2, 1), n.groups, flat.NumElements(n.shape)/n.groups))
		hat = g.Transpose(g.Reshape(hat, n.channels, n.positions), 0, 2, 1)
		return onnx.Value{Name: affine(g, hat, n.channels), Shape: n.shape}
	}
}

func (n *norm) onnxGroupNorm(g *onnx.Graph, x string) string {
	ones, zeros := make([]float32, n.groups), make([]float32, n.groups)
	for i := range ones {
		ones[i] = 1
	}
	in := []string{x, g.Floats("one", []int{n.groups}, ones), g.Floats("zero", []int{n.groups}, zeros)}
	return g.Op("InstanceNormalization", in, onnx.FloatAttribute("epsilon", normEpsilon))
}
