package worker

import (
	"context"
	"errors"

	"choir.example/internal/platform/diskspace"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/secagg"
	"choir.example/model"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/training"
	choirv1 "choir.example/proto/choir/v1"
)

// maxDeclines is the maximum number of declined tasks that are queued to be reported in the next
// poll.
const maxDeclines = 16

// Decline declines a task, and queues a message about it for the next poll. `why` is the error that
// caused this. The error's full text stays on the node, and the coordinators receive only a reason
// that is safe to reveal.
func (w *Worker) Decline(ctx context.Context, t training.Task, why error) {
	if ctx.Err() != nil {
		// The task was cancelled, for example because the node is stopping. A shutdown is reported
		// to the coordinators separately.
		return
	}
	d := declineFor(t.Key, why)
	if _, unfit := errors.AsType[*refusal.Error](why); unfit {
		w.rememberUnfit(t)
	} else if errors.Is(why, model.ErrDiverged) && !t.Spec.IsPrivate() &&
		!t.Spec.Declared.Masks.On {
		// It is safe to report that training diverged, because the job is neither private nor
		// masked. In such a job, an ordinary update reveals more about the rows than this report
		// does.
		setReason(d, reasons.New(reasons.TrainingDiverged))
	}
	w.describeTrainerFailure(d, t.Spec, why)
	w.queueDecline(d)
}

// declineFor returns the message with which the node declines an attempt. `why` is the error that
// caused this. The message contains only a reason that is safe to reveal, not the error's full
// text.
func declineFor(key *choirv1.RoundKey, why error) *choirv1.Decline {
	d := &choirv1.Decline{Key: key}
	public := reasons.New(reasons.TaskFailed)
	if unfit, ok := errors.AsType[*refusal.Error](why); ok {
		public = unfit.Public
	} else if masks, ok := errors.AsType[*masking.Refusal](why); ok {
		public = reasons.New(reasons.MaskingRefused, masks).Shorten(refusal.MaxReason)
		if fault, ok := errors.AsType[*secagg.Fault](why); ok {
			d.BadBox = uint32(fault.Member) + 1
		}
	} else if used, ok := errors.AsType[*masking.RepeatedSumError](why); ok {
		public, d.Used = reasons.New(reasons.MaskingRefused, used), true
	} else if errors.Is(why, masking.ErrRowsUsed) {
		public = reasons.New(reasons.NoUnusedRows)
	} else if errors.Is(why, masking.ErrDamaged) {
		public = reasons.New(reasons.MaskingRefused, masking.ErrDamaged)
	} else if diskspace.IsFull(why) {
		public = reasons.New(reasons.DiskFull)
	}
	setReason(d, public)
	return d
}

func setReason(d *choirv1.Decline, why *reasons.Reason) { d.Reason, d.Cause = reasonpb.Encode(why) }

// queueDecline queues the message about a declined task, to be sent with the next poll.
func (w *Worker) queueDecline(d *choirv1.Decline) {
	w.declined = append(w.declined[max(0, len(w.declined)-maxDeclines+1):], d)
}
