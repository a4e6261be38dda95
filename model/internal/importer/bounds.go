package importer

import (
	"errors"
	"math"
)

// No layer turns a probability back into its logit, and a second sigmoid would serve .013 as .503.
var errProbabilities = errors.New("the graph's outputs are probabilities already, but it does " +
	"not end in one sigmoid or softmax; export it with its logits, or with the probability of true " +
	"alone; if it combines several probabilities, distil a student with --teacher-outputs")

// interval holds all outputs of a layer.
type interval struct{ low, high float64 }

// staysInUnit reports whether a layer's outputs lie from 0 to 1 for any input. It follows products,
// sums and choices of sigmoids by interval arithmetic. The layers must not be fused yet.
func staysInUnit(last *layer) bool {
	const rounding = 1e-6
	layers, _ := below(last)
	known := map[*layer]interval{} // the others are unbounded
	for _, l := range layers {
		if in, ok := l.bounds(known); ok {
			known[l] = in
		}
	}
	in, ok := known[last]
	return ok && in.low >= -rounding && in.high <= 1+rounding
}

func (l *layer) bounds(known map[*layer]interval) (out interval, ok bool) {
	if l.Activation == "sigmoid" || l.Activation == "hardsigmoid" {
		return interval{0, 1}, true
	}
	var in []interval
	for _, from := range l.from {
		one, ok := known[from]
		if !ok || l.Activation != "" {
			return out, false
		}
		in = append(in, one)
	}
	out = interval{math.Inf(1), math.Inf(-1)}
	include := func(xs ...float64) {
		for _, x := range xs {
			out = interval{min(out.low, x), max(out.high, x)}
		}
	}
	switch a, b := in[0], in[len(in)-1]; l.Kind {
	case "flatten", "select", "concat":
		for _, one := range in {
			include(one.low, one.high)
		}
	case "add":
		include(a.low+b.low, a.high+b.high)
	case "multiply":
		include(a.low*b.low, a.low*b.high, a.high*b.low, a.high*b.high)
	case "scale":
		for k, factor := range l.tensors[0] {
			shift := float64(l.tensors[1][k])
			include(a.low*float64(factor)+shift, a.high*float64(factor)+shift)
		}
	default:
		return out, false
	}
	return out, true
}
