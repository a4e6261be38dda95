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

// SettleStrategyState commits or discards the tentative strategy state of each attempt that has
// ended. If the node has not yet received a receipt or refusal for its update in that attempt, the
// decision is postponed.
func (w *Worker) SettleStrategyState(ended []*choirv1.RoundEnd) error {
	for _, e := range ended {
		k := w.Trainer.StrategyState.Unsettled(e.Key.GetJob())
		if !proto.Equal(k, e.Key) {
			continue
		}
		payload, err := w.Outbox.Spool.Get(fedavg.Header{Job: k.Job, Round: k.Round, Attempt: k.Attempt})
		switch {
		case payload != nil || errors.Is(err, seal.ErrSealed): // Resume removes a damaged payload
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
		// The update was rejected and its state has been discarded.
		return nil
	}
	return fmt.Errorf("the strategy cannot continue until the node learns whether its update in "+
		"round %d, attempt %d was counted", k.Round, k.Attempt)
}
