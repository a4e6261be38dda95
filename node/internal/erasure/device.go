package erasure

import (
	"context"
	"errors"
	"time"

	"choir.example/internal/platform/pause"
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
