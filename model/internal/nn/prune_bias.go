package nn

import "choir.example/internal/kernel"

// biased is the interface of layers that add a bias to each output before applying their
// activation. Such a layer has one bias for each index of the output's last axis. The biases come
// last in its parameters.
type biased interface {
	// withoutActivation returns the layer without its activation.
	withoutActivation() layer
}

func (d *dense) withoutActivation() layer {
	l := *d
	l.act = kernel.Identity
	return &l
}

func (c *conv) withoutActivation() layer {
	l := *c
	l.act = kernel.Identity
	return &l
}

func (d *depthwise) withoutActivation() layer {
	l := *d
	l.act = kernel.Identity
	return &l
}

// CorrectBiases adjusts the biases of a pruned model to compensate for the removed weights. The
// slices `params` and `pruned` hold the parameters before and after pruning. For each output of a
// layer, CorrectBiases measures the mean contribution of the removed weights on the examples x. It
// adds this mean to the output's bias in `pruned`. Each layer's inputs are computed with the
// unpruned parameters.
func (n *Network) CorrectBiases(params, pruned, x []float32) {
	missing := make([]float32, len(params))
	for i := range missing {
		missing[i] = params[i] - pruned[i]
	}
	sums := make([][]float64, len(n.nodes))
	for i := range n.nodes {
		if _, ok := n.nodes[i].layer.(biased); ok {
			shape := n.nodes[i].output()
			sums[i] = make([]float64, shape[len(shape)-1])
		}
	}
	n.walk(params, x, func(i int, p pass) {
		if sums[i] != nil {
			n.nodes[i].addOutputs(sums[i], p, missing)
		}
	})
	examples := len(x) / n.Inputs()
	for i, sum := range sums {
		at := &n.nodes[i]
		bias := at.paramsOf(pruned)[at.size()-len(sum):]
		for j, s := range sum {
			bias[j] += float32(s * float64(len(sum)) / float64(at.width*examples))
		}
	}
}

// walk runs the network on x. For each layer and batch, it calls the callback just before the
// layer's forward pass.
func (n *Network) walk(params, x []float32, see func(node int, p pass)) {
	p := NewPredictor(n, params)
	w := p.workspace()
	for inputs := n.Inputs(); len(x) > 0; {
		rows := min(len(x)/inputs, w.batch)
		for _, in := range w.input {
			*in = x[:rows*inputs]
		}
		for i := range n.nodes {
			w.passes[i].n = rows
			see(i, w.passes[i])
			p.steps[i].forward(&w.passes[i])
		}
		x = x[rows*inputs:]
	}
}

// addOutputs runs the layer with the given parameters, but skips its activation function. It adds
// the outputs to `sums`, which has one total for each index of the output's last axis.
func (at *node) addOutputs(sums []float64, p pass, params []float32) {
	p.params, p.out = at.paramsOf(params), make([]float32, p.n*at.width)
	at.layer.(biased).withoutActivation().forward(&p)
	for i, v := range p.out {
		sums[i%len(sums)] += float64(v)
	}
}
