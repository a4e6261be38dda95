package acceptance

import (
	"context"
	"math"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/standalone"
	"choir.example/internal/job/family"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
	choirv1 "choir.example/proto/choir/v1"
)

// localTrainingBudget limits the time spent training a local model, excluding pauses. After this
// time, no new pass over the rows starts. The limit is long enough for a small network to converge,
// and short compared with a job's rounds.
const localTrainingBudget = 30 * time.Second

// TrainLocal trains a job's model on the rows of one node, and calls pause before each step. It
// returns the model from the best pass over the rows, and a validation metric. The metric is nil if
// it is undefined on these rows.
//
// Choosing the best pass and measuring it on the same rows would overstate the metric. The
// validation rows are therefore split into two halves, and each half is evaluated with the pass
// that performed best on the other half.
func TrainLocal(
	ctx context.Context, job *jobspec.Job, spec *choirv1.JobSpec, rows *examples.Reader,
	pause func(),
) (*model.Model, *float64, error) {
	sums, _, err := rows.Statistics(math.MaxInt64)
	if err != nil {
		return nil, nil, err
	}
	stats, err := schemas.NewStatistics(job.Schema, sums)
	if err != nil {
		return nil, nil, err
	}
	m := &model.Model{Variant: model.VariantFloat32, Network: job.Network, Schema: job.Schema,
		Statistics: stats, Params: job.Initial(stats, spec.Seed)}
	labelTask, err := task.OfModel(m)
	if err != nil {
		return nil, nil, err
	}
	var work fedavg.Work
	if err := rows.Train(stats, &work, job.Counts(1)); err != nil {
		return nil, nil, err
	}
	start, paused := time.Now(), time.Duration(0)
	cfg := standalone.ForJob(job.Algorithm, spec.Rounds, jobspec.StopRule(spec))
	cfg.Continue = func(int) bool { return time.Since(start)-paused < localTrainingBudget }
	cfg.Pass.Pause = func() {
		begin := time.Now()
		pause()
		paused += time.Since(begin)
	}
	best := crossSelection{labelTask: labelTask}
	validation, err := newValidationFolds(rows, m, labelTask)
	if err != nil {
		return nil, nil, err
	}
	_, err = standalone.Train(ctx, cfg, m.Params, standalone.Examples{
		X: work.X, Y: work.Y, Source: work.Source, Task: labelTask, OwnCache: true,
		Validate: func(p task.Predictor) (model.Evaluation, error) {
			folds, err := validation.evaluate(p)
			best.observe(folds)
			return sumFolds(folds), err
		}})
	if err != nil {
		return nil, nil, err
	}
	sum := sumFolds(best.heldOut)
	if values := task.Values(labelTask, &sum); values != nil {
		return m, fromMillionths(values[0]), nil
	}
	return m, nil, nil
}

// validationFolds splits a node's validation rows into two halves (folds) by group.
type validationFolds struct {
	rows      *examples.Reader
	stats     *schemas.Statistics
	labelTask task.Task
	outputs   int
	foldOf    []uint8 // the fold of each row, in the reader's order
}

func newValidationFolds(
	rows *examples.Reader, m *model.Model, labelTask task.Task,
) (*validationFolds, error) {
	v := &validationFolds{rows: rows, stats: m.Statistics, labelTask: labelTask,
		outputs: m.Network.Outputs()}
	groups := personal.GroupsOf(m.Schema)
	err := rows.Validation(func(batch []schemas.Row, _ [][]int32) {
		for _, row := range batch {
			v.foldOf = append(v.foldOf, uint8(groups.Fold(row)))
		}
	})
	return v, err
}

// evaluate returns a model's evaluation on each fold.
func (v *validationFolds) evaluate(p task.Predictor) (sums [2]model.Evaluation, err error) {
	width := v.stats.Schema().Features()
	chunkRows := family.ChunkRows(max(width, v.outputs))
	foldOf := v.foldOf
	var folds [2]struct {
		x, y []float32
		has  [][]int32
	}
	err = v.rows.ValidationExamples(v.stats, p, v.outputs,
		func(p task.Predictor, x, y []float32, has [][]int32) {
			for from := 0; from < len(y); from += chunkRows {
				for i := from; i < min(from+chunkRows, len(y)); i++ {
					f := &folds[foldOf[i]]
					f.x = append(f.x, x[i*width:][:width]...)
					f.y = append(f.y, y[i])
					if len(has) > 0 {
						f.has = append(f.has, has[i])
					}
				}
				for fold := range folds {
					f := &folds[fold]
					sums[fold].Add(task.Evaluate(v.labelTask, p, v.outputs, f.x, f.y, f.has...))
					f.x, f.y, f.has = f.x[:0], f.y[:0], f.has[:0]
				}
			}
			foldOf = foldOf[len(y):]
		})
	return sums, err
}

func sumFolds(folds [2]model.Evaluation) (sum model.Evaluation) {
	sum.Add(folds[0])
	sum.Add(folds[1])
	return sum
}

// crossSelection tracks which training pass performed best on each half (fold) of the validation
// rows.
type crossSelection struct {
	labelTask task.Task
	best      [2][]int64
	// The validation rows are split into two halves. heldOut[i] is the evaluation of the training
	// pass that performed best on half i. It is measured on the other half.
	heldOut [2]model.Evaluation
}

// observe records the evaluations of one training pass on both halves of the validation rows. If
// the pass ties with the best so far, it becomes the new best.
func (c *crossSelection) observe(folds [2]model.Evaluation) {
	for fold := range folds {
		values := task.Values(c.labelTask, &folds[fold])
		if !task.Better(c.labelTask, c.best[fold], values) {
			c.best[fold], c.heldOut[fold] = values, folds[1-fold]
		}
	}
}
