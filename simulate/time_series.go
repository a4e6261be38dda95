package simulate

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/simulate/dataset"
)

// Arrays hold time series if the architecture starts with a recurrent layer. The data set stores
// a series as a flat vector if a schema can then describe it, so that the saved model predicts from
// files. An added first layer restores the steps.

// DataToLoad returns the settings with which a run loads the experiment's data.
func (x *Experiment) DataToLoad() dataset.DataSettings {
	s := x.Data
	if layers := x.Architecture.Layers; len(layers) > 0 {
		s.Series = slices.Contains([]string{"rnn", "gru", "lstm"}, layers[0].Kind)
	}
	return s
}

// dataToLoad is like DataToLoad, but a run that started without time series continues without them.
// Its recurrent layer reads each example as a single step.
func (t *trial) dataToLoad() dataset.DataSettings {
	s := t.exp.DataToLoad()
	if t.startedWithout(seriesFile, func(s *Snapshot) bool { return s.series }) {
		s.Series = false
	}
	return s
}

// checkNamedRecurrent explains the layers to someone who tries a character model on time series.
func (t *trial) checkNamedRecurrent() error {
	name := t.exp.Architecture.Name
	if name != "lstm" && name != "rnn" || len(t.data.Train.Input) != 3 {
		return nil
	}
	return setting.Errorf("architecture.name", " is %s, a model for text; for time series, set "+
		"layers instead, as in [{kind: %[1]s, units: 32}, {kind: dense, units: 2}]", name)
}

// stepsLayer names the layer that divides a flat time series into its steps.
const stepsLayer = "input_steps"

// withSteps returns the layers for a data set. If it holds flat series, they read the steps.
func withSteps(layers []model.LayerSpec, d *dataset.Dataset) []model.LayerSpec {
	if d.Steps == 0 || len(d.Train.Input) > 1 || layers == nil {
		return layers
	}
	values := d.Train.Values()
	stride := min(1, values-1) // a gather layer's stride must be shorter than its input
	all := []model.LayerSpec{{Name: stepsLayer, Kind: "gather", Runs: [][]int{{0, values, stride}},
		Shape: []int{d.Steps, values / d.Steps}}}
	for i, l := range layers {
		l.Name = cmp.Or(l.Name, fmt.Sprintf("%s%d", l.Kind, i+1)) // keep the default name
		l.From = slices.Clone(l.From)
		for k, from := range l.From {
			if from == "input" {
				l.From[k] = stepsLayer
			}
		}
		all = append(all, l)
	}
	return all
}

// isLongRegression reports whether d holds a regression on series that no schema can describe.
func isLongRegression(d *dataset.Dataset) bool {
	return d.Steps > 0 && d.Schema != nil && d.Schema.Features() < d.Train.Values()
}

// encodeInTargetUnits encodes a regression model without a schema. The file then lacks the
// statistics that undo the standardisation of the targets, so an added last layer does that.
func encodeInTargetUnits(n *model.Network, params []float32, stats *schemas.Statistics) ([]byte, error) {
	spec := n.Spec()
	spec.Layers = append(slices.Clip(spec.Layers), model.LayerSpec{Name: "target_units", Kind: "scale"})
	scaled, err := spec.Compile()
	if err != nil {
		return nil, err
	}
	shift, scale := stats.TargetScale()
	weights := slices.Repeat([]float32{float32(scale)}, n.Outputs())
	biases := slices.Repeat([]float32{float32(shift)}, n.Outputs())
	return model.EncodeNetwork(scaled, slices.Concat(params, weights, biases))
}
