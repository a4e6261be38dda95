package losses

import (
	"fmt"

	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
)

// Softmax is the multi-class cross entropy loss, applied at every position of the output. A target
// is the index of a class.
type Softmax struct {
	classes
	positions int
}

func newSoftmax(shape []int) (Loss, error) {
	last := len(shape) - 1
	if shape[last] < 2 {
		return nil, fmt.Errorf("there is %d output; expected at least two, one per class", shape[last])
	}
	return Softmax{classes(shape[last]), flat.NumElements(shape[:last])}, nil
}

func (l Softmax) Targets() int { return l.positions }

func (l Softmax) Gradient(n int, out, y, dout []float32) float64 {
	copy(dout, out)
	rows := n * l.positions
	return kernel.SoftmaxCrossEntropy(dout, y, rows, int(l.classes), 1/float32(rows)) / float64(rows)
}
