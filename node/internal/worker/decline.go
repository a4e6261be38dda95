package worker

import (
	"context"
	"errors"

	"choir.example/model"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/training"
	"choir.example/node/store"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// DefaultReason is the public reason for all other errors.
const DefaultReason = "it could not do its part; choir node status on its machine says why"

// maxDeclines is the maximum number of declined tasks that wait for the next poll.
const maxDeclines = 16

// Decline declines a task in the next poll, with a public reason for why.
func (w *Worker) Decline(ctx context.Context, t training.Task, why error) {
	if ctx.Err() != nil {
		return // the node stops, and says so itself
	}
	d := declineFor(t.Key, why)
	if _, unfit := errors.AsType[*refusal.Error](why); unfit {
		w.rememberUnfit(t)
	} else if errors.Is(why, model.ErrDiverged) && !t.Spec.IsPrivate() &&
		!t.Spec.Declared.Masks.On { // the update itself would have told more
		d.Reason = "its training diverged"
	}
	w.describeTrainerFailure(d, t.Spec, why)
	w.queueDecline(d)
}

// declineFor returns a decline with a public reason for why.
func declineFor(key *choirv1.RoundKey, why error) *choirv1.Decline {
	d := &choirv1.Decline{Key: key, Reason: DefaultReason}
	if unfit, ok := errors.AsType[*refusal.Error](why); ok {
		d.Reason = unfit.Public
	} else if masks, ok := errors.AsType[*masking.Refusal](why); ok {
		d.Reason = store.Shorten(masks.Error(), refusal.MaxReason)
		if fault, ok := errors.AsType[*secagg.Fault](why); ok {
			d.BadBox = uint32(fault.Member) + 1
		}
	} else if used, ok := errors.AsType[*masking.UsedError](why); ok {
		d.Reason, d.Used = used.Error(), true
	} else if errors.Is(why, masking.ErrDamaged) {
		d.Reason = masking.ErrDamaged.Error()
	} else if store.IsDiskFull(why) {
		d.Reason = "its disk is full"
	}
	return d
}

// queueDecline sends a decline with the next poll.
func (w *Worker) queueDecline(d *choirv1.Decline) {
	w.declined = append(w.declined[max(0, len(w.declined)-maxDeclines+1):], d)
}

// StoppedReason is the reason for declining a task that was under way when the node stopped. Its
// update may be in the spool. If the attempt still runs when the node starts again, the node sends
// it.
const StoppedReason = "it was stopped"
