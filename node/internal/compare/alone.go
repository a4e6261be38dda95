package compare

import (
	"context"
	"math"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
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
	ctx context.Context, job *jobspec.Job, seed uint64, rows *examples.Reader, pause func(),
) (*float64, error) {
	sums, _, err := rows.Statistics(math.MaxInt64)
	if err != nil {
		return nil, err
	}
	own, err := data.NewStatistics(job.Schema, sums)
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
	var work fedavg.Work
	if err := rows.Train(own, &work, job.Counts(1)); err != nil {
		return nil, err
	}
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
		if work.Source != nil {
			_, err = trainer.TrainFrom(ctx, params, work.Source, cfg)
		} else {
			_, err = trainer.Train(ctx, params, work.X, work.Y, cfg)
		}
		if err != nil {
			return value(best), err
		}
		e, err := rows.Evaluate(own, judge, model.NewPredictor(job.Network, params),
			job.Network.Outputs())
		if err != nil {
			return value(best), err
		}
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
