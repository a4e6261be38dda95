package model

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/model/internal/flat"
	"choir.example/model/kernel"
)

// Distilling returns the network with a loss for soft targets, which Soften makes from outputs:
// softmax becomes soft-labels; logistic and squared already take them. Parameters and outputs stay
// the same.
func (n *Network) Distilling() (*Network, error) {
	spec := n.Spec()
	switch spec.Loss {
	case "softmax", "soft-labels":
		spec.Loss = "soft-labels"
	case "logistic", "squared":
	default:
		return nil, fmt.Errorf("distil: loss %s has no soft targets, want softmax, logistic or squared",
			spec.Loss)
	}
	return spec.Compile()
}

// Soften turns outputs for any number of examples into soft targets, in place: logits become
// probabilities, real numbers stay.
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

// PruneInt8 sets the given share of a network's weights to 0, those of the smallest magnitude in
// all layers together, and rounds the others to int8. Norms and other parameters stay. Files store
// the result without its zeros.
//
// x is any number of examples, such as public or made-up ones, or nil. With them, the biases of
// dense layers and convolutions make up for what the missing weights added on average, so that more
// weights can go for the same accuracy.
//
// Magnitudes do not compare between layers into which a batch norm is folded. So those relative to
// each output's weights decide if they change a convolutional network's outputs for x far less;
// without x, if the network has frozen layers, as imported ones do.
func PruneInt8(n *Network, params []float32, share float64, x []float32) ([]Int8Tensor, error) {
	if !(share > 0 && share < 1) {
		return nil, fmt.Errorf("prune a share of %v of the weights, want more than 0 and less than 1",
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

// pruned returns the parameters without a share of the weights.
func (n *Network) pruned(params []float32, share float64, x []float32) []float32 {
	by := func(rule func(flat.Layout, []float32, float64)) []float32 {
		pruned := slices.Clone(params)
		// counts beside a network stay: their magnitudes do not compare with its weights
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

// outputSquaredError sums the squared differences between the outputs of two sets of parameters.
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
type Int8Tensor = flat.Int8Tensor

// Quantise rounds a network's finite weights to int8.
func Quantise(n *Network, params []float32) ([]Int8Tensor, error) {
	return n.compiled.Quantise(params)
}
