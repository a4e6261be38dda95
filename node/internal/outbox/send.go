package outbox

import (
	"context"
	"errors"
	"time"

	"choir.example/fedavg"
	"choir.example/node/internal/partial"
	"choir.example/node/internal/transport"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Delivery holds the arguments of Send: a payload that is saved in the Spool, and the parameters of
// its upload.
type Delivery struct {
	Task       *choirv1.Task
	TimeLeft   time.Duration // time until the round ends
	Header     fedavg.Header
	Payload    []byte
	To         []string // the coordinators' encryption keys, as returned by VerifyTask
	Protection Protection
	// Disk stores the state of a slow upload, so that the upload can resume after a restart.
	Disk     partial.Dir
	Progress func(done, total uint64)
}

// Send uploads a payload, and retries until a coordinator returns a signed receipt or refusal. The
// caller must pass that result to Record. Retries may go to any coordinator, and always send the
// same signed payload. Send gives up when the round's deadline has passed by more than
// ackGracePeriod.
func (o *Outbox) Send(ctx context.Context, d Delivery) (*Ack, error) {
	t, h := d.Task, d.Header
	u := &transport.Upload{Key: t.Key, To: d.To, Disk: d.Disk, Progress: d.Progress}
	if err := u.Seal(d.Payload, o.deps.ID.Key); err != nil {
		return nil, err
	}
	defer u.Close()
	u.Progress(0, uint64(u.Size()))
	if err := o.Journal.recordSending(t, u.Update, u.Size(), o.deps.Now(), d.Protection); err != nil {
		return nil, err
	}
	o.deps.Metrics.sending(u.Size())
	if t.Grouped {
		o.deps.Metrics.sendingMasked(d.Protection)
	}
	if f := o.deps.Observe.Sending; f != nil {
		f(h.Job, h.Round, h.Attempt, d.Payload)
	}
	ctx, cancel := context.WithTimeout(ctx, d.TimeLeft+ackGracePeriod)
	defer cancel()
	return o.uploadUntilAcked(ctx, h, u)
}

// ackGracePeriod is how long after a round ends the node keeps trying to get a receipt or refusal.
// If it gets neither, it keeps the payload and requests the outcome later.
const ackGracePeriod = time.Minute

// settle asks the coordinators for the outcome of a payload that was sent earlier, such as before a
// restart. It does not resend the payload, because the round may have ended. The node finds that
// out only when it receives its next task.
func (o *Outbox) settle(
	ctx context.Context, h fedavg.Header, payload []byte,
) (got *Ack, err error) {
	digest := seal.UpdateDigest(payload)
	key := &choirv1.RoundKey{Job: h.Job, Round: h.Round, Attempt: h.Attempt}
	err = o.deps.Client.GetOutcome(ctx, key, digest, func(out *choirv1.Outcome) (err error) {
		got, err = verifyAck(o.deps.ID, o.deps.Now(), h, digest, out)
		return err
	})
	return got, err
}

// uploadUntilAcked retries an upload until it gets a verified receipt or refusal.
func (o *Outbox) uploadUntilAcked(
	ctx context.Context, h fedavg.Header, u *transport.Upload,
) (got *Ack, err error) {
	err = o.deps.Client.Deliver(ctx, u, func(out *choirv1.Outcome) (err error) {
		got, err = verifyAck(o.deps.ID, o.deps.Now(), h, u.Update, out)
		if err == nil && got == nil {
			return errors.New("the outcome is still pending")
		}
		return err
	})
	return got, err
}
