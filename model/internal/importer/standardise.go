package importer

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model/internal/nn"
)

// standardised returns an equivalent model in which no dense layer reads raw (unscaled) column
// values, or large activations computed from them. It inserts a frozen scale layer that
// standardises such values, and adjusts the dense layer's weights to compensate.
//
// Raw values can differ in magnitude by a factor of millions. Without this step, no learning rate
// would suit all weights, and int8 quantisation would lose the small weights.
func (r Result) standardised(t *schemas.Statistics) (Result, error) {
	net, err := r.Spec.Compile()
	if err != nil {
		return r, err
	}
	out := r
	out.Spec.Layers, out.Params = nil, nil
	raw, params := map[string][]schemas.Spread{"input": schemas.Spreads(t)}, r.Params
	for i, info := range net.Layers() {
		l, own := r.Spec.Layers[i], slices.Clone(params[:info.Parameters])
		l.Name, params = info.Name, params[info.Parameters:]
		if raw[l.Name] = r.codes[l.Name]; raw[l.Name] == nil {
			raw[l.Name] = rawOutputSpreads(l, info, raw)
		}
		if in := raw[info.From[0]]; l.Kind == "dense" && slices.ContainsFunc(in, isRaw) {
			if unbounded(l.Activation) {
				raw[l.Name] = outputMagnitudes(in, own)
			}
			name := r.freeName(fmt.Sprint("standardise", i+1))
			out.Spec.Layers = append(out.Spec.Layers,
				nn.LayerSpec{Name: name, Kind: "scale", From: l.From, Frozen: true})
			out.Params, l.From = append(out.Params, standardise(in, own)...), nil
		}
		out.Spec.Layers, out.Params = append(out.Spec.Layers, l), append(out.Params, own...)
	}
	return out, nil
}

func isRaw(s schemas.Spread) bool { return s.Deviation > 0 }

// rawOutputSpreads finds the outputs of a layer that are still raw (unscaled) values, and returns
// their means and standard deviations. The entries for other outputs are zero. It returns nil if
// the layer's output is not a vector. The map `raw` holds the results for the preceding layers,
// keyed by layer name.
func rawOutputSpreads(
	l nn.LayerSpec, info nn.LayerInfo, raw map[string][]schemas.Spread,
) (out []schemas.Spread) {
	if len(info.Output) != 1 {
		return nil
	}
	for _, from := range info.From {
		switch in := raw[from]; l.Kind {
		case "concat", "flatten", "dropout", "activation":
			if unbounded(l.Activation) {
				out = append(out, in...)
			}
		case "gather":
			for _, place := range nn.IndicesOf(l.Runs) {
				out = append(out, in[min(place, len(in)):min(place+1, len(in))]...)
			}
		case "select", "channels":
			for _, span := range l.Spans {
				out = append(out, in[min(span[0], len(in)):min(span[1], len(in))]...)
			}
		}
	}
	if len(out) != info.Output[0] {
		return make([]schemas.Spread, info.Output[0])
	}
	return out
}

// unbounded reports whether an activation function passes large values through without shrinking
// them.
func unbounded(activation string) bool {
	return !slices.Contains([]string{"sigmoid", "tanh", "relu6", "hardsigmoid",
		"exp", "log", "sqrt", "reciprocal", "erf", "log-sigmoid"}, activation)
}

// outputMagnitudes estimates the root mean square of each output of a dense layer, assuming
// independent inputs. It returns zero for outputs that are too small to need standardisation.
func outputMagnitudes(in []schemas.Spread, dense []float32) []schemas.Spread {
	const ordinary = 4
	out := make([]schemas.Spread, len(dense)/(len(in)+1))
	for u := range out {
		mean, variance := 0.0, 0.0
		for i, s := range in {
			w := float64(dense[i*len(out)+u])
			mean += float64(w * s.Mean)
			variance += float64(w * w * s.Deviation * s.Deviation)
		}
		mean += float64(dense[len(in)*len(out)+u])
		if size := math.Sqrt(float64(mean*mean) + variance); size > ordinary {
			out[u].Deviation = size
		}
	}
	return out
}

// standardise returns the parameters of a scale layer that standardises the raw inputs of a dense
// layer. It also adjusts the dense layer's parameters (`dense`) in place, so that the network's
// outputs do not change.
func standardise(in []schemas.Spread, dense []float32) (scale []float32) {
	units := len(dense) / (len(in) + 1)
	scale, shift := make([]float32, 2*len(in)), make([]float64, units)
	for i, s := range in {
		scale[i] = 1
		if !isRaw(s) {
			continue
		}
		scale[i], scale[len(in)+i] = float32(1/s.Deviation), float32(-s.Mean/s.Deviation)
		for u, w := range dense[i*units:][:units] {
			dense[i*units+u] = float32(float64(w) / float64(scale[i]))
			shift[u] -= float64(float64(dense[i*units+u]) * float64(scale[len(in)+i]))
		}
	}
	for u, b := range dense[len(in)*units:] {
		dense[len(in)*units+u] = float32(float64(b) + shift[u])
	}
	return scale
}
