package fedavg

import (
	"errors"

	"choir.example/internal/job/mechanism"
	"choir.example/internal/kernel"
	"choir.example/model"
)

// sharedNoiseLearner implements DP-SGD in which each node adds only a share of the noise. A node
// sends the sum of its clipped gradients plus its noise share. It takes no optimiser step, because
// the shares add up to the full noise only if they are sent unchanged. The coordinator divides the
// total by the noisy number of examples, and passes the result to the strategy.
type sharedNoiseLearner struct{ gradientLearner }

func (n sharedNoiseLearner) clientUpdate(c *Client, w *Work) (*Update, error) {
	if w.Private == nil || w.Private.Steps != 1 {
		return nil, errors.New("shared noise requires DP-SGD with exactly one step per round")
	}
	l, q := &c.local, c.quantised[0]
	private, addNoise := *w.Private, w.Private.Noise
	private.Noise = func(sum []float32) {
		if l.Weight < int64(l.Examples) {
			kernel.Scale(sum, float32(float64(l.Weight)/float64(l.Examples)))
		}
		// After the noise is added, the values are integers on the quantisation grid. float32
		// represents them exactly, so the conversion below loses nothing.
		addNoise(sum)
		for i, v := range sum {
			q[i] = int32(v)
		}
		// The trainer goes on to take an optimiser step with this gradient, but the result is not
		// used. Zero the gradient so that the step cannot diverge.
		clear(sum)
	}
	w.Private = &private
	copy(l.Params, l.Global)
	if _, err := l.Train(); err != nil {
		return nil, err
	}
	c.changed, c.saturated = append(c.changed[:0], model.Range{To: len(q)}), 0
	return &Update{Vectors: c.quantised, Weight: max(l.Weight, 1)}, nil
}

func (n sharedNoiseLearner) serverUpdate(
	global []float32, state [][]float32, c Counted,
) ([]float32, error) {
	p := n.Privacy
	grid, err := mechanism.SharedGrid(p, n.Size())
	if err != nil {
		return nil, err
	}
	step := -n.rateIn(c.Round) * p.Clip / float64(grid.Clip) / p.SampleRate
	return n.combineGradients(global, state, c, func(int) float64 { return step })
}

// checkSharedNoise checks a job in which the nodes each add a share of the privacy noise. It
// returns an error if no quantisation grid can represent that noise for a model of this size.
func (a *Algorithm) checkSharedNoise() (err error) {
	if mechanism.SharesNoise(a.Privacy) {
		_, err = mechanism.SharedGrid(a.Privacy, a.Size())
	}
	return err
}
