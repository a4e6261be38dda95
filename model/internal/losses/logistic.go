package losses

import (
	"math"

	"choir.example/model/internal/flat"
)

// logistic is binary cross entropy. Each output is the logit of an independent binary prediction.
// Each target is a probability: 0 or 1, or a soft label for distillation.
type logistic struct{ outputs int }

func newLogistic(shape []int) (Loss, error) { return logistic{flat.NumElements(shape)}, nil }

func (l logistic) Targets() int           { return l.outputs }
func (l logistic) Accepts(y float32) bool { return y >= 0 && y <= 1 }
func (l logistic) ValidTargets() string   { return "a value from 0 to 1" }

func (l logistic) Gradient(n int, out, y, dout []float32) float64 {
	sum, scale := 0.0, 1/float32(len(out))
	for i, z := range out {
		// The loss is log(1+exp(z)) - y·z. To avoid overflow, compute it from exp(-|z|), which is
		// at most 1.
		e := math.Exp(-math.Abs(float64(z)))
		sum += max(float64(z), 0) + math.Log1p(e) - float64(y[i])*float64(z)
		p := 1 / (1 + e)
		if z < 0 {
			p = e / (1 + e)
		}
		dout[i] = (float32(p) - y[i]) * scale
	}
	return sum * float64(scale)
}
