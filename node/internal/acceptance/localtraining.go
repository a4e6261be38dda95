package acceptance

import (
	"context"
	"math"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/standalone"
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
	_, err = standalone.Train(ctx, cfg, m.Params, standalone.Examples{
		X: work.X, Y: work.Y, Source: work.Source, Task: labelTask,
		Validate: func(p *model.Predictor) (model.Evaluation, error) {
			evaluate := func(rows []schemas.Row, has [][]int32) model.Evaluation {
				return task.EvaluateByBatch(labelTask, p, m.Network.Outputs(), stats, rows, has...)
			}
			folds, err := evaluateFolds(rows, personal.GroupsOf(job.Schema), evaluate)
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

// evaluateFolds splits the validation rows into two halves (folds) by group, and returns the
// model's evaluation on each half.
func evaluateFolds(
	from *examples.Reader, groups personal.Groups,
	evaluate func([]schemas.Row, [][]int32) model.Evaluation,
) (sums [2]model.Evaluation, err error) {
	err = from.Validation(func(all []schemas.Row, allHas [][]int32) {
		var rows [2][]schemas.Row
		var has [2][][]int32
		for i, row := range all {
			fold := groups.Fold(row)
			rows[fold] = append(rows[fold], row)
			if allHas != nil {
				has[fold] = append(has[fold], allHas[i])
			}
		}
		for fold := range sums {
			sums[fold].Add(evaluate(rows[fold], has[fold]))
		}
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
