package importer

import (
	"math"
	"slices"
)

// interval is a range that contains all possible outputs of a layer.
type interval struct{ low, high float64 }

var (
	unboundedInterval = interval{math.Inf(-1), math.Inf(1)}
	nonNegative       = interval{0, math.Inf(1)}
)

// probabilityTolerance is the rounding error by which a float32 probability may fall below 0 or
// exceed 1.
const probabilityTolerance = 1e-6

func (i interval) isInUnit() bool {
	return i.low >= -probabilityTolerance && i.high <= 1+probabilityTolerance
}

// outputBounds returns an interval that contains the outputs of the given layer for every input. It
// uses interval arithmetic to propagate bounds, such as those of a sigmoid, through products, sums
// and selections. It must run before layers are fused.
func outputBounds(last *layer) interval {
	layers, _ := topologicalOrder(last)
	known, out := map[*layer]interval{}, unboundedInterval
	for _, l := range layers {
		in := make([]interval, len(l.from))
		for i, from := range l.from {
			in[i] = known[from]
			if from.Kind == "" {
				in[i] = unboundedInterval
			}
		}
		out = l.bounds(in)
		if l.knownBounds != nil {
			out = interval{min(max(out.low, l.knownBounds.low), l.knownBounds.high),
				max(min(out.high, l.knownBounds.high), l.knownBounds.low)}
		}
		if math.IsNaN(out.low) || math.IsNaN(out.high) {
			out = unboundedInterval
		}
		known[l] = out
	}
	return out
}

func (l *layer) bounds(in []interval) interval {
	var ends []float64
	switch a, b := in[0], in[len(in)-1]; l.Kind {
	case "activation":
		return a.activated(l.Activation)
	case "where":
		ends = []float64{in[1].low, in[1].high, b.low, b.high}
	case "flatten", "select", "channels", "shuffle", "gather", "concat", "globalpool":
		for _, one := range in {
			ends = append(ends, one.low, one.high)
		}
	case "add":
		ends = []float64{a.low + b.low, a.high + b.high}
	case "sum":
		n := float64(l.from[0].channels())
		ends = []float64{a.low * n, a.high * n}
	case "multiply":
		ends = []float64{multiplyEndpoints(a.low, b.low), multiplyEndpoints(a.low, b.high),
			multiplyEndpoints(a.high, b.low), multiplyEndpoints(a.high, b.high)}
	case "scale":
		for k, factor := range l.tensors[0] {
			factor, shift := float64(factor), float64(l.tensors[1][k])
			ends = append(ends, multiplyEndpoints(a.low, factor)+shift, multiplyEndpoints(a.high,
				factor)+shift)
		}
	default:
		return unboundedInterval
	}
	return interval{slices.Min(ends), slices.Max(ends)}
}

// multiplyEndpoints multiplies two interval endpoints. It treats 0 times infinity as 0, because the
// values within an unbounded interval are still finite.
func multiplyEndpoints(a, b float64) float64 {
	if a == 0 || b == 0 {
		return 0
	}
	return float64(a * b)
}

func (i interval) activated(name string) interval {
	rising := map[string]func(float64) float64{"exp": math.Exp, "tanh": math.Tanh, "erf": math.Erf,
		"relu":        func(x float64) float64 { return max(x, 0) },
		"relu6":       func(x float64) float64 { return min(max(x, 0), 6) },
		"sqrt":        func(x float64) float64 { return math.Sqrt(max(x, 0)) },
		"log":         func(x float64) float64 { return math.Log(max(x, 0)) },
		"log-sigmoid": func(x float64) float64 { return -math.Log1p(math.Exp(-x)) }}
	switch f := rising[name]; {
	case f != nil:
		return interval{f(i.low), f(i.high)}
	case name == "sigmoid" || name == "hardsigmoid":
		return interval{0, 1}
	case name == "reciprocal" && i.low > 0:
		return interval{1 / i.high, 1 / i.low}
	case name == "reciprocal" && i.low == 0:
		return nonNegative
	}
	return unboundedInterval
}
