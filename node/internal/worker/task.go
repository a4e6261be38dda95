package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/platform/diskspace"
	"choir.example/internal/platform/memory"
	"choir.example/internal/reasons"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/training"
	choirv1 "choir.example/proto/choir/v1"
)

// ErrRoundOver means that a task's attempt no longer accepts updates. The caller of Do passes it as
// the cause when it cancels the task's context.
var ErrRoundOver = errors.New("the round ended before this node finished")

// Do runs a task and reports whether it succeeded. Afterwards it asks the coordinators about
// earlier updates that have no receipt or refusal yet.
//
// The optional callback `sending` lets the caller send the next poll together with the
// update. Just before the upload, Do passes the callback a poll request that treats the update as
// already accepted. Do skips the callback if the next poll must report declined tasks or unsuitable
// jobs.
func (w *Worker) Do(
	ctx context.Context, arrived *choirv1.Task, sending func(*choirv1.PollRequest),
) bool {
	t := training.NewTask(arrived)
	w.forgetOutdated(t)
	defer w.Progress.begin(t)()
	disk := w.Fetcher.Cache.TransfersFor(arrived)
	whole, err := w.Fetcher.Begin(ctx, arrived)
	if err == nil {
		t = t.With(whole)
		err = w.perform(ctx, t, sending)
		w.Fetcher.End()
	} else {
		w.Decline(ctx, t, err)
	}
	over := errors.Is(context.Cause(ctx), ErrRoundOver)
	switch {
	case err != nil && over:
		// The round ended before the task finished. Keep the task's downloaded files, since the
		// next attempt may need the same model.
		err = ErrRoundOver
	case err != nil && ctx.Err() != nil && len(disk.Files()) > 0:
		w.interrupted = w.Progress.Of(t.Key)
	case err != nil && ctx.Err() != nil:
		// The node is shutting down, so it declines the task. An update that was already saved to
		// disk is still sent after the restart, if the attempt is open then.
		w.queueDecline(declineFor(t.Key, refusal.Public(reasons.Stopped)))
	case err == nil:
		disk.KeepOnly()
		if w.Observe.Done != nil && !t.Spec.Declared.Query {
			w.Observe.Done(t.Spec)
		}
	}
	if err == nil && w.Outbox.HasUnacked && !over {
		err = w.Outbox.Resume(ctx)
		if ctx.Err() != nil {
			// The task has succeeded, even if the end of its round interrupted this request.
			err = nil
		}
	}
	// A masked task passes through Do twice, first to train and then to upload (with Grouped set).
	// Count it in the metrics only the first time.
	if !t.Grouped {
		w.Metrics.task(t.Kind, err)
	}
	if err != nil && (ctx.Err() == nil || over) {
		w.Progress.decline(t.Key, w.Now(), err)
		level := slog.LevelWarn
		if why, ok := errors.AsType[*refusal.Error](err); ok && why.Preparing {
			level = slog.LevelInfo
		}
		w.Log.Log(ctx, level, "task not completed", "job", t.Key.GetJob(), "round", t.Key.GetRound(),
			"attempt", t.Key.GetAttempt(), "error", err)
	}
	return err == nil
}

// perform computes a task's update, uploads it and records the outcome.
func (w *Worker) perform(
	ctx context.Context, t training.Task, sending func(*choirv1.PollRequest),
) error {
	h, to, err := w.Outbox.VerifyTask(t.Task)
	if err != nil {
		return err
	}
	_, inSession := w.Sessions.Find(t.Key)
	done, err := w.Trainer.Claim(ctx, t)
	if err != nil {
		return err
	}
	defer done()
	var payload []byte
	err = w.Schedule.UntilPause(ctx, func(ctx context.Context) (err error) {
		payload, err = w.payload(ctx, t, h)
		return err
	})
	if err != nil {
		w.Decline(ctx, t, err)
	}
	if payload == nil || err != nil {
		return err
	}
	defer memory.Release(len(payload))
	progress := w.Progress.tracker(choirv1.Stage_STAGE_UPLOADING)
	if sending != nil && len(w.declined)+len(w.unfitJobs)+len(w.unconfirmed) == 0 {
		left := &choirv1.PollRequest{}
		w.AddToPoll(left)
		progress(0, 0)
		sending(left)
	}
	got, err := w.send(ctx, t, h, payload, to, progress)
	if err != nil {
		w.Outbox.HasUnacked = true
		if diskspace.IsFull(err) {
			w.Decline(ctx, t, err)
		}
		return fmt.Errorf("deliver update (kept in the spool): %w", err)
	}
	if t.Grouped && !inSession && got.Receipt != nil {
		w.declineLost(t.Key)
	}
	if err = w.Outbox.Record(h, payload, got); err == nil && !t.Grouped {
		w.Outbox.Reuse(payload)
	}
	return err
}

// send uploads a payload that has been saved in the outbox, and returns the coordinator's receipt
// or refusal.
func (w *Worker) send(
	ctx context.Context, t training.Task, h fedavg.Header, payload []byte, to []string,
	progress func(done, total uint64),
) (*outbox.Ack, error) {
	declared := t.Spec.Declared
	p := outbox.Protection{Noise: declared.Protection.Noise, Clip: t.Spec.Clip(),
		Masked: declared.Masks.On, Question: t.Spec.Question()}
	if t.Grouped {
		round, _ := w.Sessions.Find(t.Key)
		p.Among, p.Threshold, p.Share = round.Among, round.Threshold, round.Share
	}
	return w.Outbox.Send(ctx, outbox.Delivery{Task: t.Task, TimeLeft: t.TimeLeft(), Header: h,
		Payload: payload, To: to, Protection: p, Disk: w.Fetcher.Cache.TransfersFor(t.Task),
		Progress: progress})
}

// payload returns the payload to upload for an attempt. If the outbox already stores one, that
// payload is reused, so that the same bytes are sent after a restart. Otherwise the update is
// computed and stored. In a masked round, the result is nil until the secure aggregation session
// has masked the update.
func (w *Worker) payload(ctx context.Context, t training.Task, h fedavg.Header) ([]byte, error) {
	// If the job is a query, check that the node may respond to it. The trainer makes the same
	// check, but the code below can return a payload without calling the trainer.
	if err := w.Trainer.AdmitQuery(t.Spec); err != nil {
		return nil, err
	}
	masks := t.Spec.Declared.Masks
	// Check the node owner's policy before looking for a stored payload, so that the policy also
	// applies to an update that was computed earlier.
	if err := w.Trainer.Policy.AllowsUpdates(masks); err != nil {
		return nil, err
	}
	if masks.On {
		return w.maskedPayload(ctx, t, h)
	}
	payload, err := w.Outbox.Spool.Get(h)
	if err != nil || payload != nil {
		return payload, err
	}
	if err := w.beforeWork(ctx, t); err != nil {
		return nil, err
	}
	err = w.Trainer.Work(ctx, t, func(u *fedavg.Update, e updatecodec.Encoding) (err error) {
		payload, err = e.Encode(h, u)
		return err
	})
	if err != nil {
		return nil, err
	}
	return payload, w.Outbox.Spool.Put(h, payload)
}

// beforeWork returns an error if a task cannot start, because training is paused or the outcome of
// the job's previous update is still unknown. It must be called before the task reads rows.
func (w *Worker) beforeWork(ctx context.Context, t training.Task) error {
	if why := w.Schedule.PauseReason(); why != "" {
		return refusal.New(why, reasons.Resting)
	}
	if err := w.awaitStrategyState(ctx, t.Task); err != nil {
		return err
	}
	w.Trainer.StrategyState.BeginTask()
	return nil
}
