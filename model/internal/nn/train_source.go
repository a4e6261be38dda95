package nn

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/job/family"
	"choir.example/model/internal/losses"
)

// TrainFrom is like Train, but streams the examples from a source.
func (t *Trainer) TrainFrom(
	ctx context.Context, params []float32, from family.Source, cfg TrainConfig,
) (Training, error) {
	checked, err := t.checkSource(params, from, &cfg)
	if err != nil {
		return Training{}, fmt.Errorf("train: %w", err)
	}
	var counts []int
	if l, ok := t.network.loss.(losses.Softmax); ok && cfg.countsClasses() {
		checked.Begin(nil)
		for left := from.Len(); left > 0; left -= t.batch {
			n := min(left, t.batch)
			if err := t.read(checked, n); err != nil {
				return Training{}, fmt.Errorf("train: %w", err)
			}
			counts = l.Count(counts, t.y[:n*t.network.Targets()])
		}
	}
	t.findTouched(nil, false)
	t.touched, checked.touching = append(t.touched[:0], t.network.trained...), true
	t.begin(params, from.Len(), counts, &cfg)
	return t.run(ctx, params, checked, nil, &cfg)
}

// LossFrom is like Loss, but streams the examples from a source.
func (t *Trainer) LossFrom(params []float32, from family.Source) (float64, error) {
	checked, err := t.checkSource(params, from, &TrainConfig{})
	if err != nil {
		return 0, fmt.Errorf("loss: %w", err)
	}
	return t.meanLoss(params, checked)
}

func (t *Trainer) checkSource(
	params []float32, from family.Source, cfg *TrainConfig,
) (*checkedSource, error) {
	if _, err := t.checkShapes(params, nil, nil); err != nil {
		return nil, err
	}
	if cfg.Private != nil || cfg.Redraw != nil {
		return nil, errors.New("a streaming source cannot be combined with Private or Redraw; for " +
			"private training, use Private.Draw")
	}
	return &checkedSource{Source: from, t: t}, t.checkConfig(from.Len(), cfg)
}

// checkedSource wraps a source and validates examples as they are read, which saves a separate pass
// over them.
type checkedSource struct {
	family.Source
	t    *Trainer
	read int // number of examples read in the current pass
	// `touching` is true during the first epoch, while Read is still recording which embedding rows
	// the examples use. Until that epoch ends, the trainer must assume that any trainable parameter
	// may change.
	touching bool
}

func (c *checkedSource) Begin(rng *rand.Rand) {
	c.read = 0
	c.Source.Begin(rng)
}

func (c *checkedSource) Read(x, y []float32) error {
	if err := c.Source.Read(x, y); err != nil {
		return err
	}
	t := c.t
	if err := t.checkExamples(c.read, x, y); err != nil {
		return err
	}
	c.read += len(x) / t.network.Inputs()
	if !c.touching {
		return nil
	}
	c.touching = c.read < c.Len()
	for i := range t.network.nodes {
		if l := t.network.nodes[i].table; l != nil {
			l.markRows(x, &t.tables[i].training)
			if !c.touching {
				slices.Sort(t.tables[i].training.list)
			}
		}
	}
	if !c.touching {
		t.touched = t.ranges(t.touched[:0], trainingRows)
	}
	return nil
}

// memorySource implements family.Source for examples that are all in memory.
type memorySource struct {
	x, y           []float32
	width, targets int // number of input values and of targets per example
	order, left    []int32
}

func (m *memorySource) of(n *Network, x, y []float32) *memorySource {
	m.x, m.y, m.width, m.targets = x, y, n.Inputs(), n.Targets()
	return m
}

// release drops the references to the examples, which belong to the caller.
func (m *memorySource) release() { m.x, m.y = nil, nil }

func (m *memorySource) Len() int { return len(m.x) / m.width }

func (m *memorySource) Begin(rng *rand.Rand) {
	order := m.order
	if rng == nil {
		m.order = identityOrder(order, m.Len())
	} else {
		rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	}
	m.left = m.order
}

func (m *memorySource) Read(x, y []float32) error {
	w, k, n := m.width, m.targets, len(x)/m.width
	for i, r := range m.left[:n] {
		copy(x[i*w:(i+1)*w], m.x[int(r)*w:(int(r)+1)*w])
		copy(y[i*k:(i+1)*k], m.y[int(r)*k:(int(r)+1)*k])
	}
	m.left = m.left[n:]
	return nil
}

// identityOrder returns the integers from 0 to n-1. It reuses order's memory if that is large
// enough.
func identityOrder(order []int32, n int) []int32 {
	order = slices.Grow(order[:0], n)[:n]
	for i := range order {
		order[i] = int32(i)
	}
	return order
}
