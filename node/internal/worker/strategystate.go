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

// SettleStrategyState takes the attempts that a poll reply lists as ended. For each, it commits the
// strategy state that the node saved with its update if the attempt succeeded, and discards that
// state otherwise. The decision is postponed while the node has no receipt or refusal for the
// update.
func (w *Worker) SettleStrategyState(ended []*choirv1.RoundEnd) error {
	for _, e := range ended {
		k := w.Trainer.StrategyState.Unsettled(e.Key.GetJob())
		if !proto.Equal(k, e.Key) {
			continue
		}
		payload, err := w.Outbox.Spool.Get(fedavg.Header{Job: k.Job, Round: k.Round, Attempt: k.Attempt})
		switch {
		// The payload is still stored, so the update has no receipt or refusal yet. Leave it to
		// Outbox.Resume, which also removes the payload if it is damaged.
		case payload != nil || errors.Is(err, seal.ErrSealed):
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

// awaitStrategyState returns an error unless the outcome of the node's previous update in the job
// is known. That outcome determines the strategy state from which the next update starts.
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
		// Resume found that the previous update was rejected, and discarded the strategy state
		// saved with it. The new task can start.
		return nil
	}
	return fmt.Errorf("the strategy cannot continue until the node learns whether its update in "+
		"round %d, attempt %d was counted", k.Round, k.Attempt)
}
