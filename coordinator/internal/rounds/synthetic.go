package rounds

import (
	"math"
	"math/rand/v2"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// syntheticRows is the number of rows that are generated for evaluating quality gates.
// syntheticValues limits the total number of features and outputs in those rows; fewer rows are
// generated if necessary.
const (
	syntheticRows   = 20_000
	syntheticValues = 1 << 24
)

// syntheticExamples generates rows from a model's column statistics, and samples their labels from
// the model's own predictions. Metrics on these rows therefore show how far a variant deviates from
// the model, not how accurate it is on real data. Generating the rows spends no privacy budget,
// because only the model file is read.
func syntheticExamples(m *model.Model, seed uint64) (x, y []float32) {
	outputs := m.Network.Outputs()
	y = make([]float32, min(syntheticRows, 1+syntheticValues/(m.Schema.Features()+outputs)))
	x = m.Statistics.Synthetic(len(y), seed)
	answers := make([]float32, len(y)*outputs)
	m.Predictor().Predict(x, answers)
	rng := rand.New(rand.NewPCG(seed, 1))
	kind, deviation := m.Schema.LabelColumn().Kind, residualDeviation(answers, outputs)
	for i := range y {
		switch answer := answers[i*outputs : (i+1)*outputs]; {
		case kind == schemas.Numeric:
			y[i] = answer[0] + float32(deviation*rng.NormFloat64())
		case outputs == 1:
			y[i] = drawClass([]float32{0, answer[0]}, rng)
		default:
			y[i] = drawClass(answer, rng)
		}
	}
	return x, y
}

// residualDeviation estimates how much noise to add to a regression model's predictions to obtain
// realistic synthetic labels. The result is a standard deviation, for a label that is standardised
// to variance 1. Each row's prediction is its first output.
//
// The result is at least 0.1. Quality gates are relative to the model's error, so that error must
// not be zero.
func residualDeviation(answers []float32, outputs int) float64 {
	squares := 0.0
	for i := 0; i < len(answers); i += outputs {
		squares += float64(answers[i]) * float64(answers[i])
	}
	return math.Sqrt(max(1-squares/float64(len(answers)/outputs), .01))
}

// drawClass samples a class from the softmax of the logits, using the Gumbel-max trick.
func drawClass(logits []float32, rng *rand.Rand) float32 {
	class, top := 0, math.Inf(-1)
	for k, z := range logits {
		if v := float64(z) - math.Log(rng.ExpFloat64()); v > top {
			class, top = k, v
		}
	}
	return float32(class)
}
