package parity

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// OutputDoubt says that a classifier's logits look like probabilities, or is empty. The import
// recognises most graphs that end in probabilities, but not, for instance, (cosine + 1) / 2.
func OutputDoubt(m *model.Model, rows []schemas.Row) string {
	const minRows, most = 20, 200
	kind := m.Schema.LabelColumn().Kind
	if len(rows) < minRows || kind != schemas.Boolean && kind != schemas.Category {
		return ""
	}
	predictor, logits := m.Predictor(), make([]float32, m.Network.Outputs())
	x, n := make([]float32, m.Network.Inputs()), min(len(rows), most)
	for i := range n {
		m.Statistics.Features(rows[int64(i)*int64(len(rows))/int64(n)], x)
		predictor.Predict(x, logits)
		if slices.Min(logits) < 0 || slices.Max(logits) > 1 {
			return ""
		}
	}
	return fmt.Sprintf("the model's outputs count as logits, but lie between 0 and 1 on %d rows; "+
		"if they are probabilities, export the model with .clamp(0, 1) at its end", n)
}
