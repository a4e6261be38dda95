package rounds

import (
	"math"
	"math/rand/v2"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// Gates use syntheticRows rows, or fewer if those have more than syntheticValues features and
// outputs.
const (
	syntheticRows   = 20_000
	syntheticValues = 1 << 24
)

// syntheticExamples draws rows from a model's statistics, and labels from its answers. Figures on
// them tell how far a variant strays from that model, not how good either is. They cost no privacy,
// because they follow from the model's file alone.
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

// residualDeviation estimates the deviation of a standardised label around the first of each row's
// answers. It is at least .1: gates are relative to the model's error, so there must be one.
func residualDeviation(answers []float32, outputs int) float64 {
	squares := 0.0
	for i := 0; i < len(answers); i += outputs {
		squares += float64(answers[i]) * float64(answers[i])
	}
	return math.Sqrt(max(1-squares/float64(len(answers)/outputs), .01))
}

// drawClass draws a class from the softmax of the logits, as the largest after Gumbel noise.
func drawClass(logits []float32, rng *rand.Rand) float32 {
	class, top := 0, math.Inf(-1)
	for k, z := range logits {
		if v := float64(z) - math.Log(rng.ExpFloat64()); v > top {
			class, top = k, v
		}
	}
	return float32(class)
}
