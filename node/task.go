package node

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/job/encoding"
	"choir.example/internal/platform/memory"
	"choir.example/node/internal/partial"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// handleTask does a task and reports whether it succeeded. If earlier updates have no answer yet,
// it asks for them afterwards.
func (n *Node) handleTask(ctx context.Context, t *choirv1.Task) bool {
	defer n.progress.begin(t)()
	disk := n.partialsFor(t)
	disk.KeepOnly(append(transfersOf(t), transport.ChainFile(n.baseOf(t)))...)
	t, err := n.withSchema(ctx, t)
	if err == nil {
		n.task = t
		err = n.perform(ctx, t)
		n.task = nil
	} else {
		n.declineBecause(ctx, t, err)
	}
	over := errors.Is(context.Cause(ctx), errRoundOver)
	switch {
	case err != nil && over:
		err = errRoundOver // the next attempt may need the same model, so its download stays
	case err != nil && ctx.Err() != nil && len(disk.Files()) > 0:
		n.paused = n.progress.of(t.Key)
	case err != nil && ctx.Err() != nil:
		n.decline(&choirv1.Decline{Key: t.Key, Reason: stopped})
	case err == nil:
		disk.KeepOnly()
		n.keepJob(t.Job)
	}
	if err == nil && n.unanswered && !over {
		err = n.resume(ctx)
	}
	if !t.Grouped { // otherwise it was counted when the node trained
		n.metrics.task(t.Kind, err)
	}
	if err != nil && (ctx.Err() == nil || over) {
		n.progress.decline(t, n.deps.Now(), err)
		n.deps.Log.Warn("task not done", "job", t.Key.GetJob(), "round", t.Key.GetRound(), "attempt",
			t.Key.GetAttempt(), "error", err)
	}
	return err == nil
}

// transfersOf returns the names of the partials that a task can use.
func transfersOf(t *choirv1.Task) []string {
	names := transport.UploadFiles()
	ids := [][]byte{t.Job.GetSchemaBlob(), t.Model, t.Statistics, t.StrategyState}
	for _, id := range append(ids, t.Candidates...) {
		names = append(names, hex.EncodeToString(id))
	}
	return names
}

// fetchForTask returns a blob that the task under way needs. The nodes of an experiment may be many,
// so they keep blobs only where differences need them.
func (n *Node) fetchForTask(ctx context.Context, id []byte) ([]byte, error) {
	defer n.progress.compute()
	if n.task == nil || n.deps.Lab != nil && !n.trainer.lastJob.Adaptive {
		return n.fetchWhole(ctx, n.downloadForTask(id))
	}
	return n.fetchKept(ctx, n.task, id)
}

// downloadForTask begins a download that the node reports as its progress.
func (n *Node) downloadForTask(id []byte) *transport.Download {
	d := &transport.Download{ID: id, Disk: n.partialsOf(ofTask),
		Progress: n.progress.in(choirv1.Stage_STAGE_DOWNLOADING)}
	// The job does not tell how large a file's frozen tensors are. They are copied out of it.
	d.Fits = func(file int64) error {
		return refusalOf(n.trainer.examples.Budget().CheckModel(2*file, 0))
	}
	d.Progress(0, 0)
	return d
}

// fetchWhole fetches a blob of the task under way.
func (n *Node) fetchWhole(ctx context.Context, d *transport.Download) ([]byte, error) {
	if t := n.outlined; t != nil && bytes.Equal(d.ID, t.Model) {
		return n.fetchAfterHeader(ctx, t, d)
	}
	return n.client.Fetch(ctx, d)
}

// perform does a task.
func (n *Node) perform(ctx context.Context, t *choirv1.Task) error {
	h, to, err := n.verifyTask(t)
	if err != nil {
		return err
	}
	_, inSession := n.sessions.Find(t.Key)
	var payload []byte
	err = n.duty.untilPause(ctx, func(ctx context.Context) (err error) {
		payload, err = n.payload(ctx, t, h)
		return err
	})
	if err != nil {
		n.declineBecause(ctx, t, err)
	}
	if payload == nil || err != nil {
		return err
	}
	defer memory.Release(len(payload))
	got, err := n.deliver(ctx, t, h, payload, to)
	if err != nil {
		n.unanswered = true
		if store.IsDiskFull(err) {
			n.declineBecause(ctx, t, err)
		}
		return fmt.Errorf("deliver update; it stays in the spool: %w", err)
	}
	if t.Grouped && !inSession && got.receipt != nil {
		n.declineLost(t.Key)
	}
	return n.answered(h, payload, got)
}

// verifyTask returns the header for a task's payload, and its recipients.
func (n *Node) verifyTask(t *choirv1.Task) (h fedavg.Header, to []string, err error) {
	if h, err = headerOf(t, n.id); err == nil {
		to, err = recipients(n.id, t.Cluster, t.Keys, n.deps)
	}
	return h, to, err
}

// payload returns the attempt's signed payload. It uses the one in the spool, so that the same
// bytes are sent after a restart. If there is none, it makes one and saves it first. In a masked
// round a session does that later, and payload returns nil.
func (n *Node) payload(ctx context.Context, t *choirv1.Task, h fedavg.Header) ([]byte, error) {
	masks := masksOf(t.Job)
	if err := n.cfg.Policy.allowsUpdates(masks); err != nil { // also for a spooled payload
		return nil, err
	}
	if masks.On {
		return n.maskedPayload(ctx, t, h)
	}
	payload, err := n.spool.get(h)
	if err != nil || payload != nil {
		return payload, err
	}
	if err := n.beforeWork(ctx, t); err != nil {
		return nil, err
	}
	err = n.trainer.work(ctx, t, func(u *fedavg.Update, e encoding.Encoding) (err error) {
		payload, err = e.Encode(h, u)
		return err
	})
	if err != nil {
		return nil, err
	}
	memory.Release(len(payload))
	defer memory.Release(len(payload))
	return payload, n.spool.put(h, payload)
}

// beforeWork is called before a task reads rows.
func (n *Node) beforeWork(ctx context.Context, t *choirv1.Task) error {
	if why := n.rests(); why != "" {
		return refusal.New(why, "it rests")
	}
	if err := n.awaitStrategyState(ctx, t); err != nil {
		return err
	}
	n.trainer.strategyState.beginTask()
	return nil
}

// settleStrategyState handles the ends of attempts. It commits or discards the strategy state of
// the node's update. If the node has no receipt for the update yet, it waits for that.
func (n *Node) settleStrategyState(ended []*choirv1.RoundEnd) error {
	for _, e := range ended {
		k := n.trainer.strategyState.unsettled[e.Key.GetJob()]
		if !proto.Equal(k, e.Key) {
			continue
		}
		payload, err := n.spool.get(fedavg.Header{Job: k.Job, Round: k.Round, Attempt: k.Attempt})
		switch {
		case err != nil:
			return err
		case payload != nil:
			n.unanswered = true
		case e.Closed:
			err = n.trainer.strategyState.commit(k.Job)
		default:
			err = n.trainer.strategyState.discard(k.Job)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitStrategyState makes sure that the outcome of the node's last update in the job is known,
// because it decides the strategy state for the next one.
func (n *Node) awaitStrategyState(ctx context.Context, t *choirv1.Task) error {
	k := n.trainer.strategyState.unsettled[t.Key.Job]
	if k == nil || proto.Equal(k, t.Key) {
		return nil
	}
	if n.unanswered {
		if err := n.resume(ctx); err != nil {
			return err
		}
	}
	if n.trainer.strategyState.unsettled[t.Key.Job] == nil {
		// the update was refused, and its state discarded
		return nil
	}
	return fmt.Errorf("the strategy needs the outcome of the update of round %d attempt %d, which is not known yet", k.Round, k.Attempt)
}

// answered handles a signed answer: it informs the observer, updates the journal and removes the
// payload.
func (n *Node) answered(h fedavg.Header, payload []byte, a *answer) error {
	switch {
	case a.receipt != nil:
		n.deps.Log.Debug("update has a receipt", "round", h.Round, "attempt", h.Attempt, "index",
			a.receipt.Index)
		if f := n.deps.Observe.Receipt; f != nil {
			f(*a.receipt, payload)
		}
	case a.refusal != nil:
		n.deps.Log.Info("update not counted", "round", h.Round, "attempt", h.Attempt, "reason",
			a.refusal.Reason)
		if k := n.trainer.strategyState.unsettled[h.Job]; k.GetRound() == h.Round &&
			k.GetAttempt() == h.Attempt {
			if err := n.trainer.strategyState.discard(h.Job); err != nil {
				return err
			}
		}
		if f := n.deps.Observe.Refused; f != nil {
			f(*a.refusal)
		}
	}
	outcome, err := n.journal.answered(h, a.update(), a)
	n.metrics.answered(outcome)
	if err != nil {
		return err
	}
	return n.spool.drop(h)
}

// resume asks for the outcomes of updates in the spool. Pending ones stay there, and are sent again
// with the next task of their attempt.
func (n *Node) resume(ctx context.Context) error {
	n.unanswered = false
	names, err := n.spool.names()
	if err != nil {
		return err
	}
	for _, name := range names {
		h, payload, err := n.spooled(name)
		if err != nil {
			return err
		}
		if h == nil {
			continue
		}
		got, err := n.settle(ctx, *h, payload)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case transport.IsFinal(err): // the coordinators do not know the round yet
		case err != nil:
			n.unanswered = true
			n.deps.Log.Warn("no answer yet about a spooled update", "job", h.Job, "round", h.Round,
				"attempt", h.Attempt, "error", err)
		case got != nil:
			if err := n.answered(*h, payload, got); err != nil {
				return err
			}
		}
	}
	return nil
}

// spooled reads a payload from the spool. It returns nil if the payload cannot be read, and removes
// it if it is damaged.
func (n *Node) spooled(name string) (*fedavg.Header, []byte, error) {
	payload, err := n.spool.read(name)
	if err != nil && !errors.Is(err, seal.ErrSealed) {
		n.deps.Log.Error("spooled update cannot be read", "file", name, "error", err)
		return nil, nil, nil
	}
	if err == nil && payload == nil {
		return nil, nil, nil
	}
	var h fedavg.Header
	if err == nil {
		h, _, err = encoding.ReadHeader(payload)
	}
	if err == nil && h.Node == n.id.Name && spoolName(h) == name {
		return &h, payload, nil
	}
	n.deps.Log.Error("spooled update is damaged and is removed", "file", name, "error", err)
	return nil, nil, n.spool.remove(name)
}

// Owners of transfers.
const (
	ofTask   = "task"   // the task under way
	ofMasked = "masked" // the upload of a masked payload, which may run beside a task
)

// partialsOf returns the directory of a task's or a release's transfers.
func (n *Node) partialsOf(owner string) partial.Dir { return n.partials.Sub("transfers").Sub(owner) }

// partialsFor returns the directory of a task's transfers.
func (n *Node) partialsFor(t *choirv1.Task) partial.Dir {
	if t.Grouped {
		return n.partialsOf(ofMasked)
	}
	return n.partialsOf(ofTask)
}
