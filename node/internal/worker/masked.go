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

// errSecretsLost declines an attempt whose session has ended, or whose payload is lost. To mask a
// second update with the same keys would reveal the difference of the two.
var errSecretsLost = &masking.Refusal{Err: errors.New(
	"it no longer has its secrets of this attempt, as after a restart")}

// maskedPayload is payload for a masked round. It returns nil if a session has the update.
func (w *Worker) maskedPayload(
	ctx context.Context, t training.Task, h fedavg.Header,
) ([]byte, error) {
	payload, err := w.Outbox.Spool.Get(h)
	if err != nil {
		return nil, err
	}
	if payload != nil {
		if _, err := fedavg.DecodePayload(payload); err == nil { // from a plain job of the same name
			return nil, errSecretsLost
		}
		return payload, nil
	}
	_, running := w.Sessions.Find(t.Key)
	switch queued, sent := w.Sessions.NextUpload() == t.Task, w.Outbox.Journal.Has(t.Key); {
	case queued && sent, !queued && running: // it has its answer, or is still to come
		return nil, nil
	case t.Grouped || sent:
		return nil, errSecretsLost
	}
	if err := w.beforeWork(ctx, t); err != nil {
		return nil, err
	}
	return nil, w.hold(ctx, t, h)
}

// hold does the task of a masked round, and hands the update to a session.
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
			clear(u.Evaluations) // after a void round the same numbers would enter a second sum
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
		// A noised update stays: to drop it would tell that an erased customer had rows.
		if rows := w.Trainer.Source(); rows != nil && !t.Spec.IsPrivate() {
			work.Rows = rows
		}
		w.Sessions.Begin(work)
		return nil
	})
}

// prepareForSets prepares an update of a job that sums its figures over fixed sets.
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

// SessionEnded records how a session ended, and returns the decline that coordinators must hear.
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
	w.Log.Warn("masked round left", "job", key.Job, "round", key.Round, "attempt", key.Attempt,
		"error", why)
	return declineFor(key, why)
}

// declineLost tells coordinators not to wait for the node's answers in attempts that have its
// update, and no session.
func (w *Worker) declineLost(keys ...*choirv1.RoundKey) {
	for _, key := range keys {
		if _, ok := w.Sessions.Find(key); !ok {
			w.Sessions.Decline(declineFor(key, errSecretsLost))
		}
	}
}

// DeclineUnconfirmed declines the attempts in doubt once a poll has brought no task. A task of
// their own job settles them, too.
func (w *Worker) DeclineUnconfirmed(t *choirv1.Task) {
	w.unconfirmed = slices.DeleteFunc(w.unconfirmed, func(key *choirv1.RoundKey) bool {
		if t == nil {
			w.declineLost(key)
		}
		return t == nil || t.Key.GetJob() == key.Job
	})
}

// UploadInBackground sends masked updates while the node works on a task, until ctx ends. The
// rounds of other jobs then need not wait for that task. It reports whether it left answers to be
// fetched.
func (w *Worker) UploadInBackground(ctx context.Context, task *choirv1.RoundKey) (sent bool) {
	for t := w.Sessions.AwaitUpload(ctx); t != nil; t = w.Sessions.AwaitUpload(ctx) {
		if proto.Equal(t.Key, task) {
			break // the task is about to end, and to interrupt its upload would cost a round trip
		}
		err := w.uploadSpooled(ctx, t)
		sent = true
		if err != nil && ctx.Err() != nil {
			break // it stays queued for the goroutine that polls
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
	if payload != nil { // otherwise its attempt is over
		_, err = w.send(ctx, training.NewTask(t), h, payload, to, func(uint64, uint64) {})
	}
	return err
}
