package variants

import (
	"context"
	"fmt"
	"math/rand/v2"

	"choir.example/model"
	"choir.example/model/compress"
)

// TopItems is a recommender's prediction for one row: a list of distinct items and their
// probabilities, which add up to 1.
type TopItems struct {
	Items         []int32
	Probabilities []float32
}

// These settings are for distilling a recommender. Each Adam step updates all embedding tables and
// is therefore expensive, so the batches are large. With few rows, the batch size is reduced where
// possible, so that an epoch has at least minSteps steps.
const (
	topItemsBatch, minSteps = 256, 50
	topItemsRate            = .01
)

// distilTopItems trains a student recommender from the items that a teacher model ranks highest for
// each row. It minimises the cross entropy with the teacher's probabilities (Hinton, Vinyals and
// Dean 2015, section 2, at temperature 1). Items that the teacher did not list have target
// probability 0.
func (c *Builder) distilTopItems(
	ctx context.Context, cfg compress.DistilConfig,
) (*model.Model, error) {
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
	trainer, err := model.NewTrainer(learning, min(max(len(c.TeacherItems)/minSteps, 8),
		topItemsBatch))
	if err != nil {
		return nil, err
	}
	student.Params = learning.Initial(cfg.Seed)
	from := &teacherSource{x: c.Public, targets: c.TeacherItems, epochs: cfg.Epochs,
		progress: c.Progress}
	_, err = trainer.TrainFrom(ctx, student.Params, from, model.TrainConfig{Epochs: cfg.Epochs,
		Rate: topItemsRate, Seed: cfg.Seed, Optimiser: cfg.Optimiser,
		Schedule: model.Schedule{Kind: "cosine"}})
	if err != nil {
		return nil, fmt.Errorf("distil model %s: %w", student.Name, err)
	}
	return &student, nil
}

// teacherSource is the model.Source for training a student recommender. The teacher model provides
// only its top items for each row, but training needs a target probability for every item.
// teacherSource builds those targets one batch at a time, because they would take too much memory
// for all rows at once.
type teacherSource struct {
	x             []float32
	targets       []TopItems
	remaining     []int // indexes of the rows not yet read in the current epoch
	epoch, epochs int
	progress      compress.Progress // receives a progress report at each epoch; may be nil
}

func (l *teacherSource) Len() int { return len(l.targets) }

func (l *teacherSource) Begin(rng *rand.Rand) {
	l.remaining = make([]int, len(l.targets))
	for i := range l.remaining {
		l.remaining[i] = i
	}
	if rng == nil {
		return
	}
	rng.Shuffle(len(l.remaining),
		func(i, j int) { l.remaining[i], l.remaining[j] = l.remaining[j], l.remaining[i] })
	l.epoch++
	if l.progress != nil {
		l.progress.Begin(fmt.Sprintf("student, epoch %d of %d", l.epoch, l.epochs))
	}
}

func (l *teacherSource) Read(x, y []float32) error {
	width := len(l.x) / len(l.targets)
	n := len(x) / width
	clear(y)
	for i, row := range l.remaining[:n] {
		copy(x[i*width:], l.x[row*width:][:width])
		targets := y[i*(len(y)/n):]
		for k, item := range l.targets[row].Items {
			targets[item] = l.targets[row].Probabilities[k]
		}
	}
	l.remaining = l.remaining[n:]
	return nil
}
