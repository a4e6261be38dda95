package worker

import (
	"context"
	"errors"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/training"
	"choir.example/node/store"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// errSecretsLost is the reason for declining an attempt whose session has ended or whose payload is
// lost. Masking a second update with the same keys would reveal the difference between the two
// updates.
var errSecretsLost = &masking.Refusal{Err: errors.New(
	"the node no longer has its secrets for this attempt, for example after a restart")}

// maskedPayload is the counterpart of Worker.payload for a masked round. It returns nil if a
// masking session holds the update.
func (w *Worker) maskedPayload(
	ctx context.Context, t training.Task, h fedavg.Header,
) ([]byte, error) {
	payload, err := w.Outbox.Spool.Get(h)
	if err != nil {
		return nil, err
	}
	if payload != nil {
		// An unmasked payload can only have been left by an earlier job with the same name.
		if _, err := fedavg.DecodePayload(payload); err == nil {
			return nil, errSecretsLost
		}
		return payload, nil
	}
	_, running := w.Sessions.Find(t.Key)
	switch queued, sent := w.Sessions.NextUpload() == t.Task, w.Outbox.Journal.Has(t.Key); {
	// the upload was already acknowledged, or has not been queued yet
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

// hold computes the update for a masked round and passes it to a new masking session.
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
	if err := w.Sessions.Admit(t.Key); err != nil {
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
			clear(u.Evaluations) // a void round may have summed them; never add them to a second sum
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
		work.Weight, work.Evaluated = held.Weight(), held.Evaluated()
		work.Mask = func(node *secagg.Node, sharers, set secagg.Set) error {
			payload, err := held.EncodeIn(h, node, sharers, set)
			if err != nil {
				return err
			}
			if w.Observe.Masked != nil {
				w.Observe.Masked(payload)
			}
			return w.Outbox.Spool.Put(h, payload)
		}
		if f := w.Observe.Holding; f != nil {
			f(h.Job, h.Round, h.Attempt, (&fedavg.Payload{Header: h, Update: *u}).Encode())
		}
		// Let an erasure cancel the update, unless it is noised: dropping a noised update would
		// reveal that the erased customer had rows.
		if rows := w.Trainer.Source(); rows != nil && !t.Spec.IsPrivate() {
			work.Rows = rows
		}
		w.Sessions.Begin(work)
		return nil
	})
}

// prepareForSets prepares the update of a job whose evaluations and statistics are summed over
// fixed sets of nodes.
func (w *Worker) prepareForSets(
	t training.Task, u *fedavg.Update, r *updatecodec.Round, work *masking.Work,
) {
	r.SeparateEvaluations = !t.Spec.Declared.WholeGroups(t.Kind, t.Key.Round)
	if len(u.Evaluations) > 0 {
		work.Validates = u.Evaluations[0].Examples > 0
	} else if rows := w.Trainer.Source(); rows != nil {
		work.Validates = rows.Count(store.Validation) > 0
	}
}

// SessionEnded records how a masking session ended. It returns the decline to send to the
// coordinators, or nil if none is needed.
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

// declineLost declines attempts for which the node has sent a masked update but no longer has a
// session, so that coordinators do not wait for its remaining steps.
func (w *Worker) declineLost(keys ...*choirv1.RoundKey) {
	for _, key := range keys {
		if _, ok := w.Sessions.Find(key); !ok {
			w.Sessions.Decline(declineFor(key, errSecretsLost))
		}
	}
}

// DeclineUnconfirmed is called after a poll. It handles the attempts whose masked updates were
// unacknowledged at startup. If the poll returned no task (t is nil), it declines all of them.
// Otherwise it discards the attempts of the task's job, because the task supersedes them.
func (w *Worker) DeclineUnconfirmed(t *choirv1.Task) {
	w.unconfirmed = slices.DeleteFunc(w.unconfirmed, func(key *choirv1.RoundKey) bool {
		if t == nil {
			w.declineLost(key)
		}
		return t == nil || t.Key.GetJob() == key.Job
	})
}

// UploadInBackground sends masked updates while the node works on a task, so that the rounds of
// other jobs need not wait for that task. It runs until ctx is done, and reports whether it sent
// any update whose outcome still has to be recorded.
func (w *Worker) UploadInBackground(ctx context.Context, task *choirv1.RoundKey) (sent bool) {
	for t := w.Sessions.AwaitUpload(ctx); t != nil; t = w.Sessions.AwaitUpload(ctx) {
		if proto.Equal(t.Key, task) {
			break // leave it to the current task: ctx ends soon, and resuming would cost a round trip
		}
		err := w.uploadSpooled(ctx, t)
		sent = true
		if err != nil && ctx.Err() != nil {
			break // the upload stays queued for the polling goroutine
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
	if payload != nil { // nil means that the attempt is over
		_, err = w.send(ctx, training.NewTask(t), h, payload, to, func(uint64, uint64) {})
	}
	return err
}
