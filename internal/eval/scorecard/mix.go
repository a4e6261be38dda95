package scorecard

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/forecast"
	"choir.example/model"
	"choir.example/model/task"
)

// Mixed returns the predictor of a node that serves totals with the given mix.
func Mixed(p task.Predictor, mix *forecast.Mix) Predictor { return adjusted(Shared(p), mix.Adjust) }

// FixedMix mixes a forecast of totals with the weights that all nodes start from. A node's own must
// not leave it, so it reports the results of this mix instead. Other models stay as they are.
func FixedMix(m *model.Model, shared Predictor) Predictor {
	return adjusted(shared, forecast.Public(m))
}

func adjusted(p Predictor, adjust func([]schemas.Row, []float32)) Predictor {
	return func(b Batch, x, outputs []float32) {
		p(b, x, outputs)
		adjust(b.Rows, outputs)
	}
}
