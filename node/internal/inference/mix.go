package inference

import (
	"errors"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/forecast"
	"choir.example/model/task"
	"choir.example/node/internal/historycache"
)

// windowOutput is the name of the output that holds the prediction interval.
const windowOutput = "window"

// servedMix is what a release of totals serves in place of a personal model. It summarises the
// node's lines, so only a request may hold it.
type servedMix struct {
	*forecast.Mix
	hasTotals bool
}

// mix returns the release's mix for the table's current lines, or nil for a model of other rows.
func (m *release) mix() (*servedMix, error) {
	if m.model.Schema.Problem() != schemas.Totals {
		return nil, nil
	}
	l, err := m.historyFeatures.lookup()
	if err != nil {
		return nil, historyError(err)
	}
	t, err := l.Totals()
	if err != nil {
		return nil, historyError(err)
	}
	return m.mixOf(t), nil
}

func (m *release) mixOf(t historycache.Totals) *servedMix {
	mix := t.Mix(m.model, m.predictor.Predictor())
	if m.fixedMix {
		mix = mix.Fixed()
	}
	return &servedMix{mix, !t.IsEmpty()}
}

// adjusts reports whether the mix changes the model's outputs. x may be nil.
func (x *servedMix) adjusts() bool { return x != nil && x.hasTotals }

// Adapts implements PersonalModel. A mix applies to every row.
func (*servedMix) Adapts(schemas.Row) bool { return true }

// addWindow adds the intervals to a regression's outputs, unless the release has quantile outputs.
// x may be nil.
func (x *servedMix) addWindow(outputs []task.Tensor, rows []schemas.Row) []task.Tensor {
	if x == nil || slices.ContainsFunc(outputs, isWindow) {
		return outputs
	}
	window := task.Tensor{Name: windowOutput, Width: 2, Numbers: make([]float64, 0, 2*len(rows))}
	for i, row := range rows {
		low, high := x.Window(row, outputs[0].Numbers[i])
		window.Numbers = append(window.Numbers, low, high)
	}
	return slices.Insert(outputs, 1, window)
}

func isWindow(t task.Tensor) bool { return t.Name == windowOutput }

// borrowsWindow reports whether the release's intervals come from the mix alone.
func (m *release) borrowsWindow() bool {
	return m.model.Schema.Problem() == schemas.Totals && !m.model.Network.HasWindow()
}

// describeOutputs returns the release's outputs without data.
func (m *release) describeOutputs() []task.Tensor {
	outputs := m.predictor.Outputs()
	if m.borrowsWindow() {
		outputs = append(outputs, task.Tensor{Name: windowOutput, Width: 2, Numbers: []float64{}})
	}
	return m.replies.add(outputs)
}

// withoutWindow removes the interval from the outputs of a request that has encoded features
// instead of rows. It returns an error if the request names that output.
func withoutWindow(chosen []outputChoice, req *inferRequest) ([]outputChoice, error) {
	at := slices.IndexFunc(chosen, func(c outputChoice) bool { return c.name == windowOutput })
	switch {
	case at < 0:
		return chosen, nil
	case len(req.Outputs) > 0:
		return nil, errors.New("output window needs one input per column, instead of features")
	}
	return slices.Delete(chosen, at, at+1), nil
}

// MixWeights returns the weights of a served model of totals. It returns nil if the model serves
// alone, and an error if the table cannot be read.
func (s *Server) MixWeights(name string) (*forecast.Weights, error) {
	m := s.models()[name]
	if m == nil {
		return nil, nil
	}
	x, err := m.mix()
	if !x.adjusts() {
		return nil, err
	}
	return new(x.Weights()), nil
}
