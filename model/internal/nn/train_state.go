package nn

import (
	"math"

	"choir.example/internal/job/family"
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
)

// optimiserState holds the buffers that a trainer needs when it stores gradients before the
// optimiser applies them.
type optimiserState struct {
	grad             []float32 // mean gradient over the examples of a step
	chunkSum         []float32 // gradient summed over batches, if one step spans several batches
	moment1, moment2 []float32 // per-parameter optimiser state
}

// begin prepares zeroed gradient and optimiser buffers for a training run. When it reuses a buffer,
// it clears only the parameter ranges that the run may change.
func (s *optimiserState) begin(size int, touched []flat.Range, o Optimiser) {
	zeroed := func(buffer *[]float32, wanted bool) {
		if wanted && len(*buffer) != size {
			*buffer = make([]float32, size)
		} else if wanted {
			zero(*buffer, touched)
		}
	}
	values := optimisers[o.Kind].state
	zeroed(&s.grad, true)
	zeroed(&s.chunkSum, o.Kind == "gd")
	zeroed(&s.moment1, values > 0)
	zeroed(&s.moment2, values > 1)
}

// zero sets the given ranges of x to zero.
func zero(x []float32, ranges []flat.Range) {
	for _, r := range ranges {
		clear(x[r.From:r.To])
	}
}

// gradient reads the given number of examples, writes their mean gradient to t.grad and returns
// their mean loss. It sets t.stepped to the parameter ranges that have a gradient. If there are
// more examples than fit in one batch, it accumulates the gradient over several chunks.
func (t *Trainer) gradient(from family.Source, rows int) (loss float64, err error) {
	if rows <= t.batch {
		if err := t.read(from, rows); err != nil {
			return 0, err
		}
		loss = t.forwardBackward(rows)
		t.stepped = t.ranges(t.stepped[:0], batchRows)
		return loss, nil
	}
	zero(t.chunkSum, t.touched)
	for at := 0; at < rows; at += t.batch {
		chunk := min(t.batch, rows-at)
		if err := t.read(from, chunk); err != nil {
			return 0, err
		}
		share := float64(chunk) / float64(rows)
		loss += share * t.forwardBackward(chunk)
		t.stepped = t.ranges(t.stepped[:0], batchRows)
		for _, r := range t.stepped {
			kernel.Axpy(t.chunkSum[r.From:r.To], float32(share), t.grad[r.From:r.To])
		}
	}
	t.stepped = append(t.stepped[:0], t.touched...)
	for _, r := range t.stepped {
		copy(t.grad[r.From:r.To], t.chunkSum[r.From:r.To])
	}
	return loss, nil
}

// update performs one optimiser step. It applies the cfg.Adjust callback to the gradient, clips the
// gradient and passes it to the optimiser. As in PyTorch's SparseAdam, embedding rows that the
// batch did not read are skipped entirely, even by cfg.Adjust and weight decay.
func (t *Trainer) update(params []float32, rate float64, number int, cfg *TrainConfig) {
	if cfg.Adjust != nil {
		for _, r := range t.stepped {
			cfg.Adjust(r.From, params[r.From:r.To], t.grad[r.From:r.To])
		}
	}
	if cfg.Clip > 0 {
		t.clip(cfg.Clip)
	}
	o, bias := optimisers[cfg.Optimiser.Kind], moments{}
	if o.state > 1 {
		bias = cfg.Optimiser.biasCorrections(number)
	}
	for _, r := range t.stepped {
		var first, second []float32
		if o.state > 0 {
			first = t.moment1[r.From:r.To]
		}
		if o.state > 1 {
			second = t.moment2[r.From:r.To]
		}
		o.step(cfg.Optimiser, rate, bias, params[r.From:r.To], t.grad[r.From:r.To], first, second)
	}
}

// clip scales the gradient down so that its L2 norm is at most norm.
func (t *Trainer) clip(norm float64) {
	squares := 0.0
	for _, r := range t.stepped {
		squares += kernel.SumSquares(t.grad[r.From:r.To])
	}
	if is := math.Sqrt(squares); is > norm {
		for _, r := range t.stepped {
			kernel.Scale(t.grad[r.From:r.To], float32(norm/is))
		}
	}
}
