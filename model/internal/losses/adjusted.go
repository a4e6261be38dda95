package losses

import (
	"math"

	"choir.example/internal/kernel"
)

// logitAdjusted is the softmax loss with the log of each class's frequency added to that class's
// logit. The model then does not need to learn the class frequencies, so nodes with different label
// distributions learn the same logits. A class without examples is excluded from the softmax, and
// its logit gets no gradient.
//
// See Menon et al. 2021, "Long-Tail Learning via Logit Adjustment", and Zhang et al. 2022,
// "Federated Learning with Label Distribution Skew via Logits Calibration".
type logitAdjusted struct {
	Softmax
	shift []float32 // value added to each class's logit
}

// absentClassShift is added to the logit of a class that has no examples. It makes the class's
// probability round to 0.
const absentClassShift = -1e9

// Count adds the targets y to the per-class counts and returns the result. If counts is nil, it
// allocates a new slice.
func (l Softmax) Count(counts []int, y []float32) []int {
	if counts == nil {
		counts = make([]int, l.classes)
	}
	for _, class := range y {
		counts[int(class)]++
	}
	return counts
}

// Adjust returns the logit-adjusted loss for a data set with counts[i] examples of class i.
func (l Softmax) Adjust(counts []int) Loss {
	all := 0
	for _, n := range counts {
		all += n
	}
	a := logitAdjusted{l, make([]float32, l.classes)}
	for class, n := range counts {
		a.shift[class] = absentClassShift
		if n > 0 {
			a.shift[class] = float32(math.Log(float64(n) / float64(all)))
		}
	}
	return a
}

func (l logitAdjusted) Gradient(n int, out, y, dout []float32) float64 {
	rows, classes := n*l.positions, len(l.shift)
	for i := range rows {
		row := i * classes
		kernel.Add(dout[row:][:classes], out[row:][:classes], l.shift)
	}
	return kernel.SoftmaxCrossEntropy(dout, y, rows, classes, 1/float32(rows)) / float64(rows)
}
