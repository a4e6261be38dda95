package losses

import "choir.example/internal/kernel"

// sampledSoftmax is the cross entropy of the chosen item among the sampled items (Jean et al. 2015,
// §3). The paper corrects each score by the logarithm of its sampling probability. Here items are
// sampled uniformly, so the correction cancels out.
type sampledSoftmax struct{ rankingLoss }

func newSampledSoftmax(shape []int) (Loss, error) {
	r, err := newRanking(shape)
	return sampledSoftmax{r}, err
}

func (l sampledSoftmax) Gradient(n int, out, _, dout []float32) float64 {
	copy(dout, out)
	rows, sum := n*l.positions, 0.0
	for at := 0; at < len(out); at += l.scores {
		row := dout[at : at+l.scores]
		z := row[0]
		sum += float64(kernel.Softmax(row, row)) - float64(z)
		row[0]--
	}
	kernel.Scale(dout, 1/float32(rows))
	return sum / float64(rows)
}
