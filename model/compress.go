package model

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
)

// Distilling returns the same network with a loss that accepts soft targets (see [Network.Soften]).
// It replaces the "softmax" loss with "soft-labels". The "logistic" and "squared" losses already
// accept soft targets. Parameters and outputs are unchanged.
func (n *Network) Distilling() (*Network, error) {
	spec := n.Spec()
	switch spec.Loss {
	case "softmax", "soft-labels":
		spec.Loss = "soft-labels"
	case "logistic", "squared":
	default:
		return nil, fmt.Errorf("distil: loss %s does not support soft targets; expected softmax, "+
			"logistic or squared",
			spec.Loss)
	}
	return spec.Compile()
}

// Soften converts the outputs for any number of examples to soft targets, in place. Logits become
// probabilities; regression outputs are unchanged.
func (n *Network) Soften(out []float32) {
	switch n.compiled.Spec.Loss {
	case "softmax", "soft-labels":
		shape := n.OutputShape()
		k := shape[len(shape)-1]
		for at := 0; at < len(out); at += k {
			kernel.Softmax(out[at:at+k], out[at:at+k])
		}
	case "logistic":
		for i, z := range out {
			out[i] = float32(Probability(z))
		}
	}
}

// PruneInt8 sets the given fraction of a network's weights to 0 and quantises the remaining weights
// to int8. It removes the weights with the smallest magnitude across all layers. Normalisation
// layers and other parameters are unchanged. Model files store the result without the zeros.
//
// x holds any number of examples, such as public or synthetic ones, and may be nil. If examples are
// given, the biases of dense and convolutional layers are corrected for the mean contribution of
// the removed weights. This allows more pruning at the same accuracy.
//
// If batch normalisation has been folded into the weights, the magnitudes of different layers are
// not comparable. PruneInt8 can therefore rank weights relatively instead, comparing each weight
// only with the other weights of the same output. It does so in two cases:
//
//   - Examples are given, the network is convolutional, and relative ranking changes the outputs on
//     x much less.
//   - No examples are given, and the network has frozen layers, as imported networks do.
func PruneInt8(n *Network, params []float32, share float64, x []float32) ([]Int8Tensor, error) {
	if !(share > 0 && share < 1) {
		return nil, fmt.Errorf("the share of weights to prune is %v; expected more than 0 and "+
			"less than 1",
			share)
	}
	if len(params) != n.Size() || !Finite(params) {
		return nil, flat.ErrNoFloats
	}
	out, err := Quantise(n, n.pruned(params, share, x))
	for i := range out {
		out[i].Sparse = out[i].Weights != nil
	}
	return out, err
}

// pruned returns a copy of the parameters in which the given fraction of the weights is zero.
func (n *Network) pruned(params []float32, share float64, x []float32) []float32 {
	by := func(rule func(flat.Layout, []float32, float64)) []float32 {
		pruned := slices.Clone(params)
		// A recommender may end with a layer of item co-occurrence counts. Exclude that layer from
		// pruning, because its values are not on the same scale as the neural network's weights.
		rule(cmp.Or(n.trained, n).compiled.Tensors, pruned, share)
		if net := n.compiled.Net; net != nil && len(x) > 0 {
			net.CorrectBiases(params, pruned, x)
		}
		return pruned
	}
	if len(x) == 0 && slices.ContainsFunc(n.compiled.Tensors,
		func(t Tensor) bool { return t.Frozen }) {
		return by(flat.Layout.PruneRelative)
	}
	absolute := by(flat.Layout.Prune)
	if len(x) == 0 || !slices.ContainsFunc(n.compiled.Layers, isConvolution) {
		return absolute
	}
	relative, some := by(flat.Layout.PruneRelative), x[:min(len(x), 200*n.Inputs())]
	if 2*n.outputSquaredError(params, relative, some) < n.outputSquaredError(params, absolute, some) {
		return relative
	}
	return absolute
}

func isConvolution(l LayerInfo) bool { return l.Kind == "conv" }

// outputSquaredError runs the network on x with two sets of parameters, a and b, and returns the
// sum of squared differences between the outputs.
func (n *Network) outputSquaredError(a, b, x []float32) (sum float64) {
	before := make([]float32, len(x)/n.Inputs()*n.Outputs())
	after := slices.Clone(before)
	NewPredictor(n, a).Predict(x, before)
	NewPredictor(n, b).Predict(x, after)
	for i, v := range before {
		sum += float64(v-after[i]) * float64(v-after[i])
	}
	return sum
}

// Int8Tensor is a tensor of a quantised model. Weights are symmetric int8 with one scale for each
// output (Jacob et al. 2018, §2.1; Krishnamoorthi 2018, §3.1): w ≈ Scales[o]·Weights[o]. Embedding
// tables have one scale for each row. All other tensors stay float32.
// See [choir.example/model/internal/flat.Int8Tensor].
type Int8Tensor = flat.Int8Tensor

// Quantise rounds a network's weights to int8. The weights must be finite.
func Quantise(n *Network, params []float32) ([]Int8Tensor, error) {
	return n.compiled.Quantise(params)
}
