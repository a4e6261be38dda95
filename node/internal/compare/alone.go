package compare

import (
	"context"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/model/task"
)

const (
	// aloneWork is how long a model trains alone, without the pauses, before its last pass begins. It
	// is enough for a small network to stop improving, and short beside a job's rounds.
	aloneWork = 30 * time.Second
	// alonePatience is the number of passes without improvement that end the training.
	alonePatience = 10
)

// Alone trains a model of a job's architecture on rows of one node, as if the job had no other
// node. Each pass is the local training of a round. Alone returns the figure of the best pass on
// the validation rows, which flatters this model a little; nil if the rows do not tell. It calls
// pause before each step.
func Alone(
	ctx context.Context, job *jobspec.Job, seed uint64, train []data.Row, v Validation, pause func(),
) (*float64, error) {
	if err := data.CheckMemory(job.Schema, len(train)+len(v.Rows)); err != nil {
		return nil, err
	}
	own, err := data.NewStatistics(job.Schema, data.Collect(job.Schema, train))
	if err != nil {
		return nil, err
	}
	trainer, err := model.NewTrainer(job.Network, job.Batch)
	if err != nil {
		return nil, err
	}
	judge, err := task.OfModel(&model.Model{Network: job.Network, Schema: job.Schema, Statistics: own})
	if err != nil {
		return nil, err
	}
	params := job.Initial(own, seed)
	x, y := own.Matrix(train)
	checkX, checkY := own.Matrix(v.Rows)
	has := v.Owned.Before(v.Rows)
	start, paused, best := time.Now(), time.Duration(0), int64(task.Unknown)
	cfg := job.Local
	cfg.Epochs, cfg.LogitAdjustment = max(1, cfg.Epochs), false // the rows' own frequencies help here
	cfg.Pause = func() {
		begin := time.Now()
		pause()
		paused += time.Since(begin)
	}
	for stale := 0; stale < alonePatience && time.Since(start)-paused < aloneWork; stale++ {
		cfg.Seed++
		if _, err := trainer.Train(ctx, params, x, y, cfg); err != nil {
			return value(best), err
		}
		e := task.Evaluate(judge, model.NewPredictor(job.Network, params), job.Network.Outputs(), checkX,
			checkY, has...)
		if now := first(judge, &e); better(judge.Figures()[0], now, best) {
			best, stale = now, -1
		}
	}
	return value(best), nil
}

func better(f task.Figure, a, b int64) bool {
	if a == task.Unknown || b == task.Unknown {
		return b == task.Unknown && a != b
	}
	return a != b && a > b != f.Lower
}
