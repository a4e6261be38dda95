package outbox

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/platform/memory"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/transport"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Record handles a signed receipt or refusal: it notifies the observer, updates the journal and
// removes the payload from the spool.
func (o *Outbox) Record(h fedavg.Header, payload []byte, a *Ack) error {
	switch {
	case a.Receipt != nil:
		o.deps.Log.Debug("update has a receipt", "round", h.Round, "attempt", h.Attempt, "index",
			a.Receipt.Index)
		if f := o.deps.Observe.Receipt; f != nil {
			f(*a.Receipt, payload)
		}
	case a.Refusal != nil:
		message := "update not counted"
		if refusalOutcome(a.Refusal.Reason) == OutcomeUnknown {
			message = "outcome of the update is unknown"
		}
		o.deps.Log.Info(message, "round", h.Round, "attempt", h.Attempt, "reason", a.Refusal.Reason)
		if err := o.deps.State.DiscardAttempt(h); err != nil {
			return err
		}
		if f := o.deps.Observe.Refused; f != nil {
			f(*a.Refusal)
		}
	}
	outcome, err := o.Journal.recordAck(h, a.update(), a)
	o.deps.Metrics.recordOutcome(outcome)
	if err != nil {
		return err
	}
	return o.Spool.drop(h)
}

// Reuse returns a payload's buffer to the memory pool. Call it after Outbox.Record. If an observer
// callback receives payloads, Reuse does nothing, because the callback may still hold the buffer.
func (o *Outbox) Reuse(payload []byte) {
	if o.deps.Observe.Sending == nil && o.deps.Observe.Receipt == nil {
		memory.Reuse(payload)
	}
}

// Resume asks the coordinators for the outcome of each update that is still in the Spool, and
// records the outcomes. An update without an outcome stays in the Spool. It is resent if the node
// receives the task for the same attempt again.
func (o *Outbox) Resume(ctx context.Context) error {
	o.HasUnacked = false
	names, err := o.Spool.Names()
	if err != nil {
		return err
	}
	for _, name := range names {
		h, payload, err := o.spooled(name)
		if err != nil {
			return err
		}
		if h == nil {
			continue
		}
		got, err := o.settle(ctx, *h, payload)
		switch {
		case ctx.Err() != nil:
			o.HasUnacked = true
			return ctx.Err()
		// The coordinators have no record of the round yet, so keep the payload. This response
		// takes seconds, so it is no reason for a busy node to ask again; see RetryDue.
		case transport.IsPermanent(err):
		case err != nil:
			o.HasUnacked = true
			o.deps.Log.Warn("cannot get the outcome of a spooled update yet", "job", h.Job, "round", h.Round,
				"attempt", h.Attempt, "error", err)
		// The attempt is still open, but it may end or accept the update before the node receives
		// its task again.
		case got == nil:
			o.HasUnacked = true
		default:
			if err := o.Record(*h, payload, got); err != nil {
				return err
			}
		}
	}
	return nil
}

// The bounds of the delay between an idle node's requests for the same outcomes.
const (
	minRetryDelay = 10 * time.Second
	maxRetryDelay = time.Hour
)

// retrySchedule is the state of RetryDue.
type retrySchedule struct {
	names []string // the contents of the spool to which the delay applies
	delay time.Duration
	next  time.Time
}

// RetryDue reports whether an idle node should call Resume now, and if so schedules the next retry.
// The delay doubles while the spool is unchanged, because Resume reads every payload and delays the
// next poll. Only the polling goroutine may call it.
func (o *Outbox) RetryDue() bool {
	names, err := o.Spool.Names()
	if !slices.Equal(names, o.retry.names) {
		o.retry = retrySchedule{names: names}
	}
	now := o.deps.Now()
	// A spool that cannot be listed does not count as empty, so that Resume reports the error.
	if err == nil && len(names) == 0 || now.Before(o.retry.next) {
		return false
	}
	o.retry.delay = min(max(2*o.retry.delay, minRetryDelay), maxRetryDelay)
	o.retry.next = now.Add(o.retry.delay)
	return true
}

// spooled reads a payload from the spool. It returns a nil header if the payload cannot be read,
// and removes the payload if it is damaged.
func (o *Outbox) spooled(name string) (*fedavg.Header, []byte, error) {
	payload, err := o.Spool.read(name)
	if err != nil && !errors.Is(err, seal.ErrSealed) {
		o.deps.Log.Error("spooled update cannot be read", "file", name, "error", err)
		return nil, nil, nil
	}
	if err == nil && payload == nil {
		return nil, nil, nil
	}
	var h fedavg.Header
	if err == nil {
		h, _, err = updatecodec.ReadHeader(payload)
	}
	if err == nil && h.Node == o.deps.ID.Name && spoolName(h) == name {
		return &h, payload, nil
	}
	o.deps.Log.Error("removing a damaged spooled update", "file", name, "error", err)
	sealedfile.RecordRepair(filepath.Dir(o.Spool.dir), "spool/"+name,
		"removed; the round may complete without this update")
	return nil, nil, o.Spool.remove(name)
}

// SettleMasked records whether a masked update that has a receipt was included in its round's sum.
func (o *Outbox) SettleMasked(key *choirv1.RoundKey, outcome, reason string) {
	if refusalOutcome(reason) == OutcomeUnknown {
		outcome = OutcomeUnknown
	}
	changed, err := o.Journal.settle(key, outcome, reason)
	if changed {
		o.deps.Metrics.recordOutcome(outcome)
	}
	if err != nil {
		o.deps.Log.Warn("failed to save the outcome of an update", "error", err)
	}
}
