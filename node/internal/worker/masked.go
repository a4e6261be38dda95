package worker

import (
	"context"
	"errors"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/platform/memory"
	"choir.example/internal/secagg"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/training"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// errSecretsLost is the reason for declining a masked attempt if the node no longer has the
// attempt's secrets or its masked payload. The node must not simply compute the update again.
// Masking a second update with the same keys would reveal the difference between the two updates.
var errSecretsLost = &masking.Refusal{Err: errors.New(
	"the node no longer has its secrets for this attempt, for example after a restart")}

// maskedPayload implements Worker.payload for a masked round. It returns nil if there is nothing to
// upload now, for example because the update is still waiting in a secure aggregation session to be
// masked.
func (w *Worker) maskedPayload(
	ctx context.Context, t training.Task, h fedavg.Header,
) ([]byte, error) {
	payload, err := w.Outbox.Spool.Get(h)
	if err != nil {
		return nil, err
	}
	if payload != nil {
		// If the stored payload decodes as an unmasked update, an earlier job with the same name
		// must have left it. Do not send it in a masked round.
		if _, err := fedavg.DecodePayload(payload); err == nil {
			return nil, errSecretsLost
		}
		return payload, nil
	}
	_, running := w.Sessions.Find(t.Key)
	switch queued, sent := w.Sessions.NextUpload() == t.Task, w.Outbox.Journal.Has(t.Key); {
	// There is nothing to send now. Either a coordinator has already acknowledged the upload, or
	// the secure aggregation session has not queued it yet.
	case queued && sent, !queued && running:
		return nil, nil
	case t.Grouped || sent:
		return nil, errSecretsLost
	}
	if err := w.beforeWork(ctx, t); err != nil {
		return nil, err
	}
	return nil, w.hold(ctx, t, h)
}

// hold computes the update for a masked round and starts a secure aggregation session for it. The
// session keeps the update in memory until it can be masked.
func (w *Worker) hold(ctx context.Context, t training.Task, h fedavg.Header) error {
	s, err := w.Trainer.Check(t)
	if err != nil {
		return err
	}
	work := masking.Work{Task: t.Task, Declared: t.Spec.Declared, MaxShare: w.Trainer.Policy.MaxShare,
		Bytes: training.HeldBytes(s, t.Task)}
	if work.Recipients, err = w.Outbox.Recipients(t.Cluster, t.Keys); err != nil {
		return err
	}
	if work.Owner, err = w.Trainer.Policy.Demand(s.Privacy, w.Trainer.Key); err != nil {
		return err
	}
	if !t.Spec.Declared.Devices { // a device is always silent
		if err := w.Trainer.Silence.Begin(w.Trainer.RowsOf(s.Schema, t.Job.Model)); err != nil {
			return err
		}
	}
	if err := w.Sessions.Admit(t.Key, work.Declared.MayUnmaskAgain(t.Kind)); err != nil {
		return err
	}
	if err := w.Sessions.FollowMoves(ctx, &work); err != nil {
		return err
	}
	if work.Grouping, err = w.Sessions.Grouping(ctx, t.Task); err != nil {
		return err
	}
	if err := secagg.SelfTest(updatecodec.Cipher(s.Masks())); err != nil {
		return &masking.Refusal{Err: err}
	}
	return w.Trainer.Work(ctx, t, func(u *fedavg.Update, _ updatecodec.Encoding) error {
		if work.Grouping == 0 && t.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN &&
			w.Trainer.Records.HasEvaluated(t.Job.Name, t.Model) {
			// The node has evaluated this model before. That evaluation may already be part of an
			// unmasked sum, for example in a void round. It must never be part of a second sum, so
			// send an empty evaluation.
			clear(u.Evaluations)
			work.Withheld = true
		}
		round := s.ForTask(t.Task).Round(t.Kind, t.Key.Round, len(t.Candidates))
		round, err := w.Trainer.Weigh(t, s, round, u)
		if err != nil {
			return err
		}
		if work.Grouping > 0 {
			w.prepareForSets(t, u, &round, &work)
		}
		held, err := round.NewPending(u, training.NodeSeed(t.Task, w.Trainer.Name))
		if err != nil {
			return err
		}
		work.Unused = w.Trainer.UnusedRows()
		work.Weight, work.Evaluated = held.Weight(), held.Evaluated()
		work.Mask = func(node *secagg.Node, sharers, set secagg.Set) error {
			payload, err := held.EncodeIn(h, node, sharers, set)
			if err != nil {
				return err
			}
			// Free the update before saving and encrypting make more copies of the payload.
			held = nil
			memory.Release(len(payload))
			if w.Observe.Masked != nil {
				w.Observe.Masked(payload)
			}
			return w.Outbox.Spool.Put(h, payload)
		}
		if f := w.Observe.Holding; f != nil {
			f(h.Job, h.Round, h.Attempt, (&fedavg.Payload{Header: h, Update: *u}).Encode())
		}
		// Tell the secure aggregation session which rows the update was computed from, so that an
		// erasure cancels the update. Skip this for a private job. Its updates contain noise, and
		// cancelling one would reveal that the erased customer had rows.
		if rows := w.Trainer.Source(); rows != nil && !t.Spec.IsPrivate() {
			work.Rows = rows
		}
		w.Sessions.Begin(work)
		return nil
	})
}

// prepareForSets configures a masked round for a job that has fixed sets of nodes. It sets two
// fields:
//
//   - r.SeparateEvaluations: whether evaluations are summed separately from the rest of the update
//   - work.Validates: whether this node has validation rows, or a review, for its fixed set
func (w *Worker) prepareForSets(
	t training.Task, u *fedavg.Update, r *updatecodec.Round, work *masking.Work,
) {
	r.SeparateEvaluations = !t.Spec.Declared.WholeGroups(t.Kind, t.Key.Round)
	if r.Shape.Review != nil && r.SeparateEvaluations {
		work.Validates = true
	} else if len(u.Evaluations) > 0 {
		work.Validates = u.Evaluations[0].Examples > 0
	} else if rows := w.Trainer.Source(); rows != nil {
		work.Validates = rows.Count(store.Validation) > 0
	}
}

// SessionEnded records the result of an attempt's secure aggregation session. `why` is nil if the
// round's sum includes the node's update. If the node dropped out, SessionEnded returns a Decline
// message to send to the coordinators. Otherwise it returns nil.
func (w *Worker) SessionEnded(key *choirv1.RoundKey, why error) *choirv1.Decline {
	out, left := errors.AsType[*masking.ExcludedError](why)
	switch {
	case why == nil:
		w.Outbox.SettleMasked(key, outbox.OutcomeCounted, "")
		return nil
	case left && w.Outbox.Journal.Has(key):
		w.Outbox.SettleMasked(key, outbox.OutcomeUncounted, store.Shorten(out.Reason, refusal.MaxReason))
		return nil
	}
	w.Progress.decline(key, w.Now(), why)
	if left {
		w.Log.Info("update not counted", "job", key.Job, "round", key.Round, "attempt",
			key.Attempt, "reason", why)
		return nil
	}
	w.Metrics.dropped.Inc()
	w.Log.Warn("dropped out of a masked round",
		"job", key.Job, "round", key.Round, "attempt", key.Attempt,
		"error", why)
	return declineFor(key, why)
}

// declineLost declines each of the given attempts whose secure aggregation session no longer
// exists. The node has already sent a masked update in these attempts, so the coordinators would
// otherwise wait for it to complete the remaining protocol steps.
func (w *Worker) declineLost(keys ...*choirv1.RoundKey) {
	for _, key := range keys {
		if _, ok := w.Sessions.Find(key); !ok {
			w.Sessions.Decline(declineFor(key, errSecretsLost))
		}
	}
}

// DeclineUnconfirmed handles masked updates that the node sent before a restart, and whose outcome
// is unknown. It is called after each poll, with the task t that the poll returned.
//
// If t is nil, the node declines every attempt for which it sent such an update. Otherwise it
// forgets the updates for t's job, because the new task supersedes them.
func (w *Worker) DeclineUnconfirmed(t *choirv1.Task) {
	w.unconfirmed = slices.DeleteFunc(w.unconfirmed, func(key *choirv1.RoundKey) bool {
		if t == nil {
			w.declineLost(key)
		}
		return t == nil || t.Key.GetJob() == key.Job
	})
}

// UploadInBackground sends the masked updates of other jobs while the node works on a task, so that
// those jobs need not wait for the task to finish. It runs until ctx is done. It returns true if it
// started an upload. The outcome of that upload has not been recorded yet.
func (w *Worker) UploadInBackground(ctx context.Context, task *choirv1.RoundKey) (sent bool) {
	for t := w.Sessions.AwaitUpload(ctx); t != nil; t = w.Sessions.AwaitUpload(ctx) {
		if proto.Equal(t.Key, task) {
			// Leave this update for the current task to upload. An upload that started here would
			// be interrupted, because ctx is about to end, and resuming it would cost an extra
			// round trip.
			break
		}
		err := w.uploadSpooled(ctx, t)
		sent = true
		if err != nil && ctx.Err() != nil {
			// The upload was interrupted because ctx ended. It stays queued, and the polling
			// goroutine sends it later.
			break
		}
		w.Sessions.Uploaded(t)
		if err != nil {
			w.Progress.decline(t.Key, w.Now(), err)
			w.Sessions.Decline(declineFor(t.Key, err))
		}
		w.Fetcher.Cache.TransfersFor(t).KeepOnly()
	}
	return sent
}

func (w *Worker) uploadSpooled(ctx context.Context, t *choirv1.Task) error {
	h, to, err := w.Outbox.VerifyTask(t)
	if err != nil {
		return err
	}
	payload, err := w.Outbox.Spool.Get(h)
	// If the payload is no longer stored, the attempt is over and there is nothing to send.
	if payload != nil {
		_, err = w.send(ctx, training.NewTask(t), h, payload, to, func(uint64, uint64) {})
	}
	return err
}
