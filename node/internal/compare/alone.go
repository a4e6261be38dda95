package compare

import (
	"context"
	"math"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/baseline"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
	choirv1 "choir.example/proto/choir/v1"
)

// aloneWork is how long a model trains alone, without the pauses, before its last pass begins. It
// is enough for a small network to stop improving, and short beside a job's rounds.
const aloneWork = 30 * time.Second

// Alone trains a job's baseline on the rows of one node. It returns the figure of the best pass on
// the validation rows, which flatters this model a little; nil if the rows do not tell. It calls
// pause before each step.
func Alone(
	ctx context.Context, job *jobspec.Job, spec *choirv1.JobSpec, rows *examples.Reader, pause func(),
) (*float64, error) {
	sums, _, err := rows.Statistics(math.MaxInt64)
	if err != nil {
		return nil, err
	}
	own, err := data.NewStatistics(job.Schema, sums)
	if err != nil {
		return nil, err
	}
	judge, err := task.OfModel(&model.Model{Network: job.Network, Schema: job.Schema, Statistics: own})
	if err != nil {
		return nil, err
	}
	var work fedavg.Work
	if err := rows.Train(own, &work, job.Counts(1)); err != nil {
		return nil, err
	}
	start, paused := time.Now(), time.Duration(0)
	cfg := baseline.ForJob(job.Algorithm, spec.Rounds, jobspec.Stop(spec))
	cfg.More = func(int) bool { return time.Since(start)-paused < aloneWork }
	cfg.Pass.Pause = func() {
		begin := time.Now()
		pause()
		paused += time.Since(begin)
	}
	done, err := baseline.Train(ctx, cfg, job.Initial(own, spec.Seed), baseline.Examples{
		X: work.X, Y: work.Y, Source: work.Source, Task: judge,
		Validate: func(p *model.Predictor) (model.Evaluation, error) {
			return rows.Evaluate(own, judge, p, job.Network.Outputs())
		}})
	if done.Best.Examples == 0 {
		return nil, err
	}
	return value(done.Best.Values[0]), err
}
