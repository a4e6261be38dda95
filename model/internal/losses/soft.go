package losses

import "choir.example/internal/kernel"

// softLabels is softmax cross entropy whose target at each position is a probability for each class
// rather than a single class. Distillation uses it to train a student on a teacher's predictions
// (Hinton, Vinyals and Dean 2015, §2).
type softLabels struct{ Softmax }

func newSoftLabels(shape []int) (Loss, error) {
	l, err := newSoftmax(shape)
	if err != nil {
		return nil, err
	}
	return softLabels{l.(Softmax)}, nil
}

func (l softLabels) Targets() int         { return l.positions * int(l.classes) }
func (softLabels) Accepts(y float32) bool { return y >= 0 && y <= 1 }
func (softLabels) ValidTargets() string   { return "a probability from 0 to 1 for each class" }

func (l softLabels) Gradient(n int, out, y, dout []float32) float64 {
	k, rows := int(l.classes), n*l.positions
	sum, scale := 0.0, 1/float32(rows)
	for at := 0; at < rows*k; at += k {
		z, p, d := out[at:at+k], y[at:at+k], dout[at:at+k]
		// The loss is −Σ p·log softmax(z). Its gradient, softmax(z) − p, assumes that the target
		// probabilities p add up to 1.
		logSum := float64(kernel.Softmax(d, z))
		for i := range d {
			sum += float64(p[i]) * (logSum - float64(z[i]))
			d[i] = (d[i] - p[i]) * scale
		}
	}
	return sum * float64(scale)
}
