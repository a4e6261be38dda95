package compress

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// This file standardises a model's raw inputs before the model is compressed. Raw inputs, such as
// an age and an income, can differ by orders of magnitude, and so can their weights. Without
// standardisation, compression would lose the small values:
//
//   - All inputs of a row share one int8 scale, so the age would be rounded to 0.
//   - All weights of an output share one int8 scale, so the income's small weight would be rounded
//     to 0.
//   - Pruning would remove the income's small weight first.

// inputScale describes the distribution of a model input by its mean and its spread (`size`). The
// spread is similar to a standard deviation: no value is more than a few spreads from the mean.
type inputScale struct{ mean, size float32 }

var unitScale = inputScale{0, 1}

// withStandardisedInputs returns a network and parameters that compute the same function as the
// model. The new network standardises raw inputs before they reach a dense layer. If the model has
// no raw inputs, its own network and parameters are returned.
func withStandardisedInputs(m *model.Model) (*model.Network, []float32, error) {
	if m.Schema == nil || m.Schema.Inputs() != schemas.InputsRaw || len(m.Params) != m.Network.Size() {
		return m.Network, m.Params, nil
	}
	spec, infos := m.Network.Spec(), m.Network.Layers()
	spreads := map[string][]inputScale{"input": inputScales(m)}
	var layers []model.LayerSpec
	var params []float32
	rest := m.Params
	for i, l := range spec.Layers {
		info := infos[i]
		own := slices.Clone(rest[:info.Parameters])
		rest = rest[info.Parameters:]
		// Set the layer's name and inputs explicitly, because inserting layers would change the
		// default names.
		l.Name, l.From = info.Name, info.From
		in := spreads[info.From[0]]
		if l.Kind == "dense" && slices.ContainsFunc(in, inputScale.needsStandardising) {
			name := fmt.Sprintf("standardise.%d", i+1)
			layers = append(layers,
				model.LayerSpec{Name: name, Kind: "scale", From: l.From, Frozen: true})
			l.From = []string{name}
			params = append(params, standardise(in, own)...)
		}
		spreads[l.Name] = outputScales(l, info, own, spreads)
		layers, params = append(layers, l), append(params, own...)
	}
	if len(layers) == len(spec.Layers) {
		return m.Network, m.Params, nil
	}
	spec.Layers = layers
	network, err := spec.Compile()
	return network, params, err
}

// needsStandardising reports whether an input's mean is far from 0 or its spread is far from 1.
func (s inputScale) needsStandardising() bool {
	return s.size < .25 || s.size > 4 || max(s.mean, -s.mean) > 4
}

// inputScales estimates the mean and spread of each input from synthetic rows. The spread is the
// standard deviation, or larger if there are extreme outliers.
func inputScales(m *model.Model) []inputScale {
	width, x := m.Network.Inputs(), m.Statistics.Synthetic(biasCorrectionRows, 0)
	out := make([]inputScale, width)
	for k := range out {
		var mean, squares, farthest float64
		for at := k; at < len(x); at += width {
			mean += float64(x[at]) / biasCorrectionRows
		}
		for at := k; at < len(x); at += width {
			d := math.Abs(float64(x[at]) - mean)
			squares, farthest = squares+d*d/biasCorrectionRows, max(farthest, d)
		}
		size := max(math.Sqrt(squares), farthest/4)
		// The input is nearly constant: its spread is negligible compared with its mean.
		if size <= 1e-6*math.Abs(mean) {
			size = max(math.Abs(mean), 1)
		}
		out[k] = inputScale{float32(mean), float32(size)}
	}
	return out
}

// outputScales returns the mean and spread of each output of a layer. Some layers, such as dense
// layers, combine several inputs into one output. Their outputs are assumed to have a mean of 0 and
// a spread of 1.
func outputScales(
	l model.LayerSpec, info model.LayerInfo, params []float32, known map[string][]inputScale,
) (out []inputScale) {
	switch in := known[info.From[0]]; {
	case l.Kind == "select" || l.Kind == "channels":
		for _, span := range l.Spans {
			out = append(out, in[span[0]:span[1]]...)
		}
	case l.Kind == "concat":
		for _, from := range info.From {
			out = append(out, known[from]...)
		}
	case l.Kind == "scale" && l.Activation == "":
		for k, s := range in {
			w := params[k]
			out = append(out, inputScale{s.mean*w + params[len(in)+k], max(s.size*w, -s.size*w, 1e-30)})
		}
	case l.Kind == "dropout" || l.Kind == "flatten":
		out = in
	}
	if width := info.Output[len(info.Output)-1]; len(out) != width {
		return slices.Repeat([]inputScale{unitScale}, width)
	}
	return out
}

// standardise returns the parameters of a scale layer that standardises the inputs. It adjusts the
// parameters of the following dense layer in place, so that the dense layer's outputs do not
// change.
func standardise(in []inputScale, dense []float32) []float32 {
	outputs := len(dense) / (len(in) + 1)
	scale, shifts := make([]float32, 2*len(in)), make([]float64, outputs)
	for k, s := range in {
		scale[k], scale[len(in)+k] = 1/s.size, -s.mean/s.size
		for o := range outputs {
			shifts[o] += float64(dense[k*outputs+o]) * float64(s.mean)
			dense[k*outputs+o] *= s.size
		}
	}
	for o, shift := range shifts {
		dense[len(in)*outputs+o] += float32(shift)
	}
	return scale
}
