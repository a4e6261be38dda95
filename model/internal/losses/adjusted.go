package losses

import (
	"math"

	"choir.example/model/kernel"
)

// logitAdjusted is softmax with the logarithm of each class's share of the examples added to its
// logit. The logits themselves then do not learn how frequent a class is, so that nodes with
// different labels learn the same ones (Menon et al. 2021, "Long-Tail Learning via Logit
// Adjustment"; for nodes Zhang et al. 2022, "Federated Learning with Label Distribution Skew via
// Logits Calibration"). A class without examples is left out of the softmax and keeps its logits.
type logitAdjusted struct {
	Softmax
	shift []float32 // of each class
}

// absentClassShift is the shift of a class without examples. Its probability rounds to 0.
const absentClassShift = -1e9

// Count adds the targets y to the counts of their classes, which may be nil.
func (l Softmax) Count(counts []int, y []float32) []int {
	if counts == nil {
		counts = make([]int, l.classes)
	}
	for _, class := range y {
		counts[int(class)]++
	}
	return counts
}

// Adjust returns the loss for examples of which each class has so many.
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
