package losses

import (
	"fmt"
	"math"

	"choir.example/model/internal/flat"
)

// rankingLoss holds the fields shared by the losses that rank items. These losses need no labels.
// At each position, the model's first output is the score of the item that the user chose. The
// other outputs are the scores of randomly drawn items.
type rankingLoss struct{ positions, scores int }

func newRanking(shape []int) (rankingLoss, error) {
	last := len(shape) - 1
	if shape[last] < 2 {
		return rankingLoss{}, fmt.Errorf("the model has %d output; expected at least two: one score "+
			"for the chosen item, and one for each item that it is compared with", shape[last])
	}
	return rankingLoss{flat.NumElements(shape[:last]), shape[last]}, nil
}

func (rankingLoss) Targets() int         { return 0 }
func (rankingLoss) Accepts(float32) bool { return false }
func (rankingLoss) ValidTargets() string { return "none" }

// bpr is the Bayesian personalised ranking loss (Rendle et al. 2009, §4.2): -log σ(chosen - other),
// averaged over the other items. The optimiser's weight decay provides the paper's regularisation
// term.
type bpr struct{ rankingLoss }

func newBPR(shape []int) (Loss, error) {
	r, err := newRanking(shape)
	return bpr{r}, err
}

func (l bpr) Gradient(n int, out, _, dout []float32) float64 {
	pairs := n * l.positions * (l.scores - 1)
	sum, scale := 0.0, 1/float32(pairs)
	for at := 0; at < len(out); at += l.scores {
		z, d := out[at:at+l.scores], dout[at:at+l.scores]
		d[0] = 0
		for i := 1; i < len(z); i++ {
			wrong, cost := logisticLoss(float64(z[i]) - float64(z[0]))
			sum += cost
			d[i] = float32(wrong) * scale
			d[0] -= d[i]
		}
	}
	return sum / float64(pairs)
}

// logisticLoss returns cost = log(1+e^z) and its derivative p, which is a probability. It cannot
// overflow, because it only computes e^-|z|, which is at most 1.
func logisticLoss(z float64) (p, cost float64) {
	e := math.Exp(-math.Abs(z))
	p = 1 / (1 + e)
	if z < 0 {
		p = e / (1 + e)
	}
	return p, max(z, 0) + math.Log1p(e)
}
