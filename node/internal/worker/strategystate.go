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

// SettleStrategyState commits or discards the strategy state that the node saved with its updates.
// `ended` lists the attempts that have ended, according to a poll reply. The state is committed if
// the attempt succeeded, and discarded otherwise. The decision is postponed until the node has a
// receipt or refusal for the update.
func (w *Worker) SettleStrategyState(ended []*choirv1.RoundEnd) error {
	for _, e := range ended {
		k := w.Trainer.StrategyState.Unsettled(e.Key.GetJob())
		if !proto.Equal(k, e.Key) {
			continue
		}
		payload, err := w.Outbox.Spool.Get(fedavg.Header{Job: k.Job, Round: k.Round, Attempt: k.Attempt})
		switch {
		// The payload is still stored, so the update has no receipt or refusal yet. Outbox.Resume
		// will handle the update, and will remove the payload if it is damaged.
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

// awaitStrategyState returns an error if the node does not know yet whether its previous update in
// the job was counted. The node needs to know this to choose the strategy state for its next
// update.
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
		// Outbox.Resume found that the previous update was rejected, and discarded the strategy
		// state saved with it. The new task can start.
		return nil
	}
	return fmt.Errorf("the strategy cannot continue until the node learns whether its update in "+
		"round %d, attempt %d was counted", k.Round, k.Attempt)
}
