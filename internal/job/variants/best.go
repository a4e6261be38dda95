package variants

import (
	"context"
	"fmt"
	"math/rand/v2"

	"choir.example/model"
	"choir.example/model/compress"
)

// Best is what a recommender answered to one row: some different items, and their probabilities,
// which add up to 1.
type Best struct {
	Items  []int32
	Shares []float32
}

// A step of Adam passes over all tables, so a recommender's batches are large. They still leave
// fewestSteps in an epoch, if they can.
const (
	bestBatch, fewestSteps = 256, 50
	bestRate               = .01
)

// distilBest trains a recommender on the cross entropy with its teacher's best items (Hinton,
// Vinyals and Dean 2015, §2, at temperature 1). All other items have probability 0.
func (c *Maker) distilBest(ctx context.Context, cfg compress.DistilConfig) (*model.Model, error) {
	student, spec := *c.Float, *cfg.Student
	spec.Loss, student.Variant = "softmax", model.VariantStudent
	var err error
	if student.Network, err = spec.Compile(); err != nil {
		return nil, err
	}
	learning, err := student.Network.Distilling()
	if err != nil {
		return nil, err
	}
	trainer, err := model.NewTrainer(learning, min(max(len(c.Best)/fewestSteps, 8), bestBatch))
	if err != nil {
		return nil, err
	}
	student.Params = learning.Initial(cfg.Seed)
	from := &lessons{x: c.Public, best: c.Best, epochs: cfg.Epochs, progress: c.Progress}
	_, err = trainer.TrainFrom(ctx, student.Params, from, model.TrainConfig{Epochs: cfg.Epochs,
		Rate: bestRate, Seed: cfg.Seed, Optimiser: cfg.Optimiser,
		Schedule: model.Schedule{Kind: "cosine"}})
	if err != nil {
		return nil, fmt.Errorf("distil model %s: %w", student.Name, err)
	}
	return &student, nil
}

// lessons is a model.Source that spells out the targets of one batch at a time. Those of all rows
// would take a number for each row and item.
type lessons struct {
	x             []float32
	best          []Best
	left          []int // rows of this pass
	epoch, epochs int
	progress      compress.Progress // may be nil
}

func (l *lessons) Len() int { return len(l.best) }

func (l *lessons) Begin(rng *rand.Rand) {
	l.left = make([]int, len(l.best))
	for i := range l.left {
		l.left[i] = i
	}
	if rng == nil {
		return
	}
	rng.Shuffle(len(l.left), func(i, j int) { l.left[i], l.left[j] = l.left[j], l.left[i] })
	l.epoch++
	if l.progress != nil {
		l.progress.Begin(fmt.Sprintf("student, epoch %d of %d", l.epoch, l.epochs))
	}
}

func (l *lessons) Read(x, y []float32) error {
	width := len(l.x) / len(l.best)
	n := len(x) / width
	clear(y)
	for i, row := range l.left[:n] {
		copy(x[i*width:], l.x[row*width:][:width])
		targets := y[i*(len(y)/n):]
		for k, item := range l.best[row].Items {
			targets[item] = l.best[row].Shares[k]
		}
	}
	l.left = l.left[n:]
	return nil
}
