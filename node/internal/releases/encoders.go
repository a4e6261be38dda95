package releases

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/reasons"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
	"choir.example/node/internal/encodercache"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A release is the head alone, and names its encoders by digest. They come in the background, while
// the offer waits and other releases are taken.

// awaitCheckInterval is how often the follower looks whether an offer that waits can go on.
const awaitCheckInterval = 2 * time.Second

// awaitError makes an offer wait until its reason changes. No coordinator is asked meanwhile.
type awaitError struct {
	error
	changed func() bool
}

func (e *awaitError) Unwrap() error { return e.error }

func isAwaiting(err error) bool {
	_, is := errors.AsType[*awaitError](err)
	return is
}

// awaitEncoders returns nil if the encoders of an offered release are ready.
func (f *Follower) awaitEncoders(m *model.Model) error {
	if !vectors.NeedsEncoder(m.Schema) {
		return nil
	}
	head := &model.Model{Name: m.Name, Schema: m.Schema} // the offer must not hold the weights
	err := f.requestEncoders(head)
	if err == nil {
		return nil
	}
	return transport.Permanent(&awaitError{err, func() bool {
		now := f.requestEncoders(head)
		return now == nil || publicReason(now) != publicReason(err)
	}})
}

// requestEncoders wants a release's encoders, if the node has a use for them, and says why they
// are not ready.
func (f *Follower) requestEncoders(m *model.Model) error {
	if !f.needsEncoders(m) {
		return refusal.New(fmt.Sprintf("it needs an encoder, which a node fetches only for its own "+
			"tables and listed models; make the table %s, or list %s under models", m.Schema.Name, m.Name),
			reasons.EncoderUnwanted)
	}
	f.Trainer.Encoders.Want(encodercache.Offer(m.Name), encodercache.Digests(m.Schema)...)
	return f.checkEncoders(m)
}

func (f *Follower) needsEncoders(m *model.Model) bool {
	if slices.Contains(f.Models, m.Name) {
		return true
	}
	_, err := f.Trainer.Tables.For(m.Schema)
	return !errors.Is(err, store.ErrNoTable)
}

// checkEncoders says why the encoders of a release cannot run now.
func (f *Follower) checkEncoders(m *model.Model) error {
	for _, digest := range encodercache.Digests(m.Schema) {
		if err := f.Trainer.Encoders.Check(digest); errors.Is(err, encodercache.ErrMissing) {
			return fmt.Errorf("%w%w", err,
				&refusal.Error{Public: reasons.New(reasons.FetchesReleaseEncoder), Preparing: true})
		} else if err != nil {
			return err
		}
	}
	return nil
}

// testEncoders refuses a release whose encoders do not give the vectors that it reads.
func (f *Follower) testEncoders(m *model.Model) error {
	if !vectors.NeedsEncoder(m.Schema) {
		return nil
	}
	row := make(schemas.Row, m.Schema.Values())
	for c := range vectors.Columns(m.Schema) {
		from, to := m.Schema.Place(c.Name)
		textvalue.PutText(row[from:to], "a self-test")
	}
	_, err := f.Trainer.Encoders.EncodeRows(m.Schema, []schemas.Row{row})
	if err == nil || errors.Is(err, encodercache.ErrMissing) { // then another try helps
		return err
	}
	return transport.Permanent(refusal.Because(fmt.Errorf("its self-test: %w", err),
		reasons.SelfTestFailed))
}

// keepEncoders makes a model want the encoders of a release, alone or beside those that it has. If
// protected rows choose between releases, it keeps both, so that neither its memory nor a later
// download tells their choice.
func (f *Follower) keepEncoders(m *model.Model, alone bool) {
	k, digests := f.Trainer.Encoders, encodercache.Digests(m.Schema)
	if k == nil {
		return
	}
	if !alone {
		digests = slices.Concat(digests, k.WantedBy(encodercache.Release(m.Name)))
	}
	slices.Sort(digests)
	k.Want(encodercache.Release(m.Name), slices.Compact(digests)...)
}

// loadEncoders prepares the encoders of a saved release. One that is missing or damaged comes
// again, and predictions say so until then.
func (f *Follower) loadEncoders(m *model.Model, version uint64) error {
	f.keepEncoders(m, false)
	err := f.checkEncoders(m)
	if err == nil || errors.Is(err, encodercache.ErrMissing) {
		return nil
	}
	f.recordShortage(&audit.Released{Model: m.Name, Version: version}, "does not serve", err)
	return err
}

// pruneEncoders ends the wants of offers that are settled, and of models without a saved release.
func (f *Follower) pruneEncoders() {
	k := f.Trainer.Encoders
	if k == nil {
		return
	}
	all, _ := f.offers.list()
	for _, name := range k.Offers() {
		if !slices.ContainsFunc(all, func(o offer) bool {
			return o.Model == name && (o.queued || isAwaiting(o.err) || !transport.IsPermanent(o.err))
		}) {
			k.Want(encodercache.Offer(name))
		}
	}
	for _, name := range k.Models() {
		saved := fileSize(f.releasePath(name)) + fileSize(f.replacementPath(name)) +
			fileSize(f.refusedPath(name))
		if f.Server == nil || !f.serves(name) || saved == 0 && !f.isInUse(name) {
			k.Want(encodercache.Release(name))
		}
	}
}

func (f *Follower) isInUse(model string) bool {
	_, inUse := f.Server.Version(model)
	return inUse
}

// wakeAwaiting queues the offers whose wait is over, or that were recalled meanwhile. It returns
// when to call it again.
func (f *Follower) wakeAwaiting() (wait time.Duration) {
	wait = maxRefetchDelay
	all, _ := f.offers.list()
	for _, one := range all {
		awaited, ok := errors.AsType[*awaitError](one.err)
		switch {
		case !ok || one.queued:
		case f.recallOrder(one.Model, one.Version) != nil || awaited.changed():
			f.offers.requeue(one.ReleaseRef)
			return 0
		default:
			wait = awaitCheckInterval
		}
	}
	return wait
}

// requeue has an offer tried again.
func (o *offers) requeue(ref *choirv1.ReleaseRef) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, one := range o.all {
		one.queued = one.queued || one.ReleaseRef == ref
	}
}
