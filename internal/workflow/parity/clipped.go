package parity

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/model"
)

// Clipped counts the rows for which a model computes a number outside the label's range.
func Clipped(m *model.Model, rows []schemas.Row) (n int) {
	label := m.Schema.LabelColumn()
	if label.Kind != schemas.Numeric || len(rows) == 0 {
		return 0
	}
	low, high := slices.Clone(rows[0]), slices.Clone(rows[0])
	low[m.Schema.LabelPlace()], high[m.Schema.LabelPlace()] = label.Min, label.Max
	_, ends := m.Statistics.Matrix([]schemas.Row{low, high}) // in the unit of the outputs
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

// ClippedWarning says that n of so many rows are clipped, with the cure.
func ClippedWarning(label *schemas.Column, n, rows int) string {
	return fmt.Sprintf("warning: the model answers %d of %s outside the range of label %s, %g to "+
		"%g, and choir serves the nearest end\nhint: to keep such answers, widen the label's min or "+
		"max in the schema", n, format.Count(rows, "validation row"), label.Name, label.Min, label.Max)
}
