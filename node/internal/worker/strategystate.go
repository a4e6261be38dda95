package worker

import (
	"context"
	"errors"
	"fmt"

	"choir.example/fedavg"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// SettleStrategyState handles the ends of attempts. It commits or discards the strategy state of
// the node's update. If the node has no receipt for the update yet, it waits for that.
func (w *Worker) SettleStrategyState(ended []*choirv1.RoundEnd) error {
	for _, e := range ended {
		k := w.Trainer.StrategyState.Unsettled(e.Key.GetJob())
		if !proto.Equal(k, e.Key) {
			continue
		}
		payload, err := w.Outbox.Spool.Get(fedavg.Header{Job: k.Job, Round: k.Round, Attempt: k.Attempt})
		switch {
		case payload != nil || errors.Is(err, seal.ErrSealed): // Resume removes a damaged one
			w.Outbox.HasUnacked, err = true, nil
		case err != nil:
			return err
		case e.Closed:
			err = w.Trainer.StrategyState.Commit(k.Job)
		default:
			err = w.Trainer.StrategyState.Discard(k.Job)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitStrategyState makes sure that the outcome of the node's last update in the job is known,
// because it decides the strategy state for the next one.
func (w *Worker) awaitStrategyState(ctx context.Context, t *choirv1.Task) error {
	k := w.Trainer.StrategyState.Unsettled(t.Key.Job)
	if k == nil || proto.Equal(k, t.Key) {
		return nil
	}
	if w.Outbox.HasUnacked {
		if err := w.Outbox.Resume(ctx); err != nil {
			return err
		}
	}
	if w.Trainer.StrategyState.Unsettled(t.Key.Job) == nil {
		// the update was refused, and its state discarded
		return nil
	}
	return fmt.Errorf("the strategy needs the outcome of the update of round %d attempt %d, "+
		"which is not known yet", k.Round, k.Attempt)
}
