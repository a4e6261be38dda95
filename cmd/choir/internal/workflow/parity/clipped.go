package parity

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// countClipped counts the rows for which a regression model predicts a value outside the label's
// range.
func countClipped(m *model.Model, rows []schemas.Row) (n int) {
	label := m.Schema.LabelColumn()
	if label.Kind != schemas.Numeric || len(rows) == 0 {
		return 0
	}
	low, high := slices.Clone(rows[0]), slices.Clone(rows[0])
	low[m.Schema.LabelPlace()], high[m.Schema.LabelPlace()] = label.Min, label.Max
	// Convert the label's minimum and maximum to the scale of the network's outputs, so that the
	// outputs can be compared with them.
	_, ends := m.Statistics.Matrix([]schemas.Row{low, high})
	predictor := m.Predictor()
	x, outputs := make([]float32, m.Network.Inputs()), make([]float32, m.Network.Outputs())
	for _, row := range rows {
		m.Statistics.Features(row, x)
		predictor.Predict(x, outputs)
		if outputs[0] < ends[0]-relTolerance || outputs[0] > ends[1]+relTolerance {
			n++
		}
	}
	return n
}
