package simulate

import (
	"context"

	"choir.example/fedavg"
	"choir.example/internal/job/trainer"
	"choir.example/internal/tiles"
)

// If nothing needs single updates, they go straight into one sum for all workers. The
// sum and the reported sizes are those of the encoded updates that real nodes send.

// prepareDirectSum sets m.direct and m.total if the round can be summed directly.
func (e *syncEngine) prepareDirectSum(m *mathRound) error {
	t := e.trial
	if m.tiles == nil || t.attack != nil || t.strategy != nil || !t.algorithm.AllowsDirect() {
		return nil
	}
	if e.total == nil || e.total.Plan != m.tiles {
		e.total = tiles.NewAccumulator(m.tiles)
	}
	e.total.Sum.Clear()
	m.total = e.total
	if t.trainers == nil {
		return nil
	}
	start, err := t.trainers.share(m.start)
	if err != nil {
		return err
	}
	m.direct, err = trainer.NewSum(e.total, start, t.algorithm.Shape().WeightCap)
	return err
}

// addDirect is worker.add for an update without its tiles. A trainer has already added those.
func (w *worker) addDirect(m *mathRound, u *fedavg.Update) (err error) {
	if w.direct == nil {
		if w.chunkSizes, err = w.client.AddTo(m.total, u.Weight); err != nil {
			return err
		}
	}
	bytes, err := w.sum.AddDirect(u, w.chunkSizes)
	w.trial.sent.Add(int64(bytes))
	return err
}

// directSession is a trainer that adds its update to its worker's direct sum.
type directSession struct {
	*trainer.Session
	worker *worker
}

// Train implements fedavg.Trainer, as fedavg.Work.Direct requires.
func (s directSession) Train(
	ctx context.Context, cfg fedavg.LocalConfig, _ func(int, []float32),
) (steps, examples int, err error) {
	steps, examples, s.worker.chunkSizes, err = s.TrainInto(ctx, cfg, s.worker.direct)
	return steps, examples, err
}

// collect completes the direct sum with the part that the worker's trainer holds.
func (w *worker) collect(ctx context.Context, round int) error {
	if w.direct == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, trainerTimeout)
	defer cancel()
	return w.program.Collect(ctx, w.direct, trainer.Caller{Job: jobName, Round: uint64(round)})
}
