package importer

import (
	"errors"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model/internal/nn"
)

var (
	errProbabilities = errors.New("the graph's outputs are probabilities that do not add up to 1; " +
		"export it with a single output (the probability that the label is true), or with one " +
		"probability per class")
	errAmbiguousOutputs = errors.New("the graph's output looks like a probability or " +
		"log-probability, but choir would interpret it as a logit; export the logit instead, or add a " +
		"last step that clips the probability to the range 0 to 1")
)

// withLogits converts a model that outputs probabilities to one that outputs logits. choir applies
// a sigmoid or softmax to a classifier's outputs, so without the conversion a probability of 0.013
// would be served as 0.503.
//
// The outputs are treated as probabilities if their computed bounds (outputBounds) lie between 0
// and 1. If the network has an exponential or a division, these bounds can be too wide. withLogits
// then checks the range by running the network on synthetic rows. It also uses synthetic rows to
// check whether several outputs add up to 1.
func (r Result) withLogits(t *schemas.Statistics) (Result, error) {
	if r.Removed != "" || r.outputBounds == nil {
		return r, nil
	}
	has := func(activations ...string) bool {
		return slices.ContainsFunc(r.Spec.Layers, func(l nn.LayerSpec) bool {
			return slices.Contains(activations, l.Activation)
		})
	}
	n, err := r.outputs()
	proved := r.outputBounds.isInUnit()
	switch {
	case err != nil:
		return r, err
	case n == 1 && r.outputBounds.high <= probabilityTolerance && has("log", "log-sigmoid"):
		return r, errAmbiguousOutputs
	case !proved && (r.outputBounds.low < -probabilityTolerance || !has("exp", "reciprocal")):
		return r, nil
	}
	inUnit, sumToOne, err := r.probe(t)
	switch {
	case err != nil:
		return r, err
	case n == 1 && proved || n > 1 && inUnit && sumToOne:
		return r.withLogarithms(n, t.Schema().LabelColumn().Kind == schemas.Boolean), nil
	case !proved && !inUnit:
		return r, nil
	case n == 1:
		return r, errAmbiguousOutputs
	}
	return r, errProbabilities
}

// probe runs the network on synthetic rows. It reports whether all finite outputs lie between 0 and
// 1, and whether the outputs of each row add up to 1.
func (r Result) probe(t *schemas.Statistics) (inUnit, sumToOne bool, err error) {
	const rows, tolerance = 32, 1e-4
	r.Spec.Loss = "squared"
	network, err := r.Spec.Compile()
	if err != nil {
		return false, false, err
	}
	predictor, out := nn.NewPredictor(network, r.Params), make([]float32, network.Outputs())
	inUnit, sumToOne, finite := true, true, false
	for row := range slices.Chunk(t.Synthetic(rows, 1), network.Inputs()) {
		predictor.Predict(row, out)
		sum := 0.
		for _, p := range out {
			sum += float64(p)
		}
		if !math.IsNaN(sum) {
			inUnit = inUnit && interval{float64(slices.Min(out)), float64(slices.Max(out))}.isInUnit()
			sumToOne, finite = sumToOne && math.Abs(sum-1) < tolerance, true
		}
	}
	return inUnit, sumToOne && finite, nil
}

// withLogarithms appends layers that convert the network's n output probabilities to logits. With
// several classes, it takes their logarithms, which a later softmax turns back into probabilities.
// A single probability goes through the logit function instead. If a boolean label has two outputs,
// only the probability of true is kept and converted.
func (r Result) withLogarithms(n int, boolean bool) Result {
	const minProbability = 0x1p-40 // keeps the logarithm of 0 finite
	r.Spec.Layers, r.Params = slices.Clone(r.Spec.Layers), slices.Clone(r.Params)
	add := func(name string, l nn.LayerSpec, tensors ...[]float32) {
		l.Name, l.Frozen = r.freeName(name), tensors != nil
		r.Spec.Layers, r.Params = append(r.Spec.Layers, l), append(r.Params, slices.Concat(tensors...)...)
	}
	if n == 2 && boolean {
		add("true", nn.LayerSpec{Kind: "select", Spans: [][]int{{1, 2}}})
		n = 1
	}
	if n == 1 {
		add("logit", nn.LayerSpec{Kind: "activation", Activation: "logit"})
		return r
	}
	all := func(x float32) []float32 { return slices.Repeat([]float32{x}, n) }
	add("probabilities", nn.LayerSpec{Kind: "scale", Activation: "relu"}, all(1), all(0))
	add("positive", nn.LayerSpec{Kind: "scale"}, all(1), all(minProbability))
	add("logarithms", nn.LayerSpec{Kind: "activation", Activation: "log"})
	return r
}
