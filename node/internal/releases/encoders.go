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

// A release refers to its text encoders by digest, and does not contain them. It contains only the
// layers that process the encoders' output. The node downloads missing encoders in the background,
// and installs the release when they have arrived. Other releases can be installed in the meantime.

// awaitCheckInterval is how often the Follower checks whether a release that is waiting for its
// text encoders can be installed.
const awaitCheckInterval = 2 * time.Second

// awaitError reports that a release cannot be installed yet because its text encoders are not
// available. The installation is retried once the `changed` function returns true. Until then, the
// node does not request the release from the coordinators again.
type awaitError struct {
	error
	changed func() bool
}

func (e *awaitError) Unwrap() error { return e.error }

func isAwaiting(err error) bool {
	_, is := errors.AsType[*awaitError](err)
	return is
}

// awaitEncoders returns nil if the text encoders that a new release needs are ready. Otherwise it
// returns an error that wraps an awaitError, which postpones the installation.
func (f *Follower) awaitEncoders(m *model.Model) error {
	if !vectors.NeedsEncoder(m.Schema) {
		return nil
	}
	// The callback below outlives this call. Give it a copy of the model without parameters, so
	// that it does not keep them in memory.
	head := &model.Model{Name: m.Name, Schema: m.Schema}
	err := f.requestEncoders(head)
	if err == nil {
		return nil
	}
	return transport.Permanent(&awaitError{err, func() bool {
		now := f.requestEncoders(head)
		return now == nil || publicReason(now) != publicReason(err)
	}})
}

// requestEncoders asks the encoder cache to fetch a release's encoders if the node needs them. It
// returns an error if they are not ready.
func (f *Follower) requestEncoders(m *model.Model) error {
	if !f.needsEncoders(m) {
		return refusal.New(fmt.Sprintf("the release needs a text encoder, but this node downloads "+
			"encoders only for its own tables and for models listed in its configuration; create the "+
			"table %s, or list %s under models in the node's configuration", m.Schema.Name, m.Name),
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

// checkEncoders returns an error if any encoder of a release cannot run yet.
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

// testEncoders encodes a test row, and returns an error if the release's encoders fail to produce
// the embeddings that the model needs.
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
	// A missing encoder will be downloaded again. Return that error without marking it as
	// permanent, so that the installation is retried.
	if err == nil || errors.Is(err, encodercache.ErrMissing) {
		return err
	}
	return transport.Permanent(refusal.Because(fmt.Errorf("self-test failed: %w", err),
		reasons.SelfTestFailed))
}

// keepEncoders tells the encoder cache to keep the text encoders that release m needs. If `alone`
// is false, the cache also keeps the encoders of the model's earlier releases.
//
// Callers pass false if the node uses protected rows to decide whether to serve the old or the new
// release. If only one release's encoders were kept, memory usage or a later download could reveal
// that decision.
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

// loadEncoders prepares the encoders of a saved release. A missing or damaged encoder is downloaded
// again, and prediction requests return an error until it is ready.
func (f *Follower) loadEncoders(m *model.Model, version uint64) error {
	f.keepEncoders(m, false)
	err := f.checkEncoders(m)
	if err == nil || errors.Is(err, encodercache.ErrMissing) {
		return nil
	}
	f.recordShortage(&audit.Released{Model: m.Name, Version: version}, "does not serve", err)
	return err
}

// pruneEncoders tells the encoder cache which text encoders are no longer needed. It cancels the
// node's requests for the encoders of:
//
//   - new releases that have since been installed or permanently rejected;
//   - models that the node does not serve, or for which it has no release.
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

// wakeAwaiting checks the releases whose installation is waiting for text encoders. It queues such
// a release again if the state of its encoders has changed or the release was recalled. It returns
// the time until it should be called again.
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

// requeue marks a pending release as ready for another installation attempt.
func (o *offers) requeue(ref *choirv1.ReleaseRef) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, one := range o.all {
		one.queued = one.queued || one.ReleaseRef == ref
	}
}
