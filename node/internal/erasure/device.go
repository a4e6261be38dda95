package erasure

import (
	"context"
	"errors"
	"slices"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/node/store"
	"choir.example/privacy/audit"
)

// deviceSlot replaces slot on a device, whose few rows take much less time to erase.
const deviceSlot = 3 * time.Second

// Execute replaces Enqueue on a device, which runs for seconds at a time and has no owner who could
// cancel an order. It destroys the rows without a delay or a daily limit, and confirms at the end
// of a slot, so that the timing does not reveal whether there were any. After an error or a crash,
// call it again with the same order.
func (q *Queue) Execute(
	ctx context.Context, o *audit.Order, secret []byte,
) (outcome string, err error) {
	began := time.Now()
	if outcome, err = q.Enqueue(ctx, o, secret); outcome != "" || err != nil {
		return outcome, err
	}
	failed := errors.Join(q.destroy(ctx, true), q.hide(ctx))
	if err := pause.For(ctx, deviceSlot-time.Since(began)%deviceSlot); err != nil {
		return "", err
	}
	return "", errors.Join(failed, q.confirm(true))
}

// Wipe handles an order to erase the whole device. Unless it has handled the order before, it calls
// `begin`, which must call BeginWipe. The order is confirmed only after the node has been reopened;
// see ConfirmFinished. For trainerData, see Eraser.TrainerData.
func (q *Queue) Wipe(
	ctx context.Context, o *audit.Order, trainerData bool, begin func() error,
) error {
	answered := false
	err := q.change(func(b *queueState) error {
		answered = slices.ContainsFunc(b.Answers,
			func(a signedOutcome) bool { return a.Number == o.Number })
		if answered || b.find(o.Number) != nil {
			return nil
		}
		e := entry{Number: o.Number, awaitsWipe: true}
		e.finish(&store.Owned{TrainerData: trainerData}, nil, b.Ran)
		b.Entries = append(b.Entries, e)
		return begin()
	})
	if answered {
		_, err = q.Enqueue(ctx, o, nil) // repeats the answer
	}
	return errors.Join(err, q.confirm(true))
}

// ConfirmFinished confirms the orders that a device carried out before or while it was opened.
func (q *Queue) ConfirmFinished() { q.logError(context.Background(), q.confirm(true)) }
