package nn

import (
	"fmt"

	"choir.example/internal/job/family"
	"choir.example/model/internal/flat"
)

func (t *Trainer) Loss(params, x, y []float32) (float64, error) {
	if _, err := t.check(params, x, y, &TrainConfig{}); err != nil {
		return 0, fmt.Errorf("loss: %w", err)
	}
	defer t.matrix.release()
	return t.meanLoss(params, t.matrix.of(t.network, x, y))
}

func (t *Trainer) meanLoss(params []float32, from family.Source) (float64, error) {
	t.loss = t.network.loss
	for i := range t.passes {
		t.passes[i].params, t.passes[i].train = t.network.nodes[i].paramsOf(params), false
	}
	defer func() {
		for i := range t.passes {
			t.passes[i].train = true
		}
	}()
	sum, examples := 0.0, from.Len()
	from.Begin(nil)
	for at := 0; at < examples; at += t.batch {
		rows := min(t.batch, examples-at)
		if err := t.read(from, rows); err != nil {
			return 0, fmt.Errorf("loss: %w", err)
		}
		sum += t.forward(rows) * float64(rows)
	}
	if sum-sum != 0 {
		return 0, fmt.Errorf("loss: the result is %v: %w", sum, flat.ErrNaN)
	}
	return sum / float64(examples), nil
}

// forward runs the forward pass on the n loaded examples and returns their mean loss. It stores the
// gradient of the loss in the last layer's dout.
func (t *Trainer) forward(n int) (loss float64) {
	t.forwardTo(len(t.passes), n)
	top := &t.passes[len(t.passes)-1]
	k := n * t.network.Outputs()
	return t.loss.Gradient(n, top.out[:k], t.y[:n*t.network.Targets()], top.dout[:k])
}

// forwardTo runs the n loaded examples through the given number of layers, starting with the first.
func (t *Trainer) forwardTo(layers, n int) {
	for i := range layers {
		t.passes[i].n = n
		t.network.nodes[i].forward(&t.passes[i])
	}
}
