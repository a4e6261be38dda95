package releases

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// maxOffers limits the number of releases that are waiting to be installed or have failed to
	// install. There is at most one per model.
	maxOffers       = 256
	maxRefetchDelay = 30 * time.Minute // maximum backoff before a release is retried
)

// offers holds the releases that coordinators have announced to the node and that it does not serve
// yet. The polling goroutine adds releases and a separate goroutine installs them, so training
// tasks and slow downloads do not block each other. Polls report these releases as if the node
// already had them. Otherwise the coordinators would answer every long poll immediately by
// announcing the same release again.
type offers struct {
	// added wakes the installing goroutine when a release is added. Its capacity is 1.
	added chan struct{}
	// `jobs` carries functions that the installing goroutine runs between downloads (see
	// betweenDownloads). Its capacity is 1.
	jobs  chan func()
	wants func(model string) bool

	mu  sync.Mutex // guards the fields below
	all []*offer   // at most one per model, in installation order
	// verified holds, per model, the latest version that the node has verified against the audit
	// log, downloaded and decoded.
	verified map[string]uint64
	// releases or variants that did not fit in memory, keyed by model name
	shortages  map[string]memoryShortage
	roster     uint64 // roster version at the last poll
	interrupt  func() // cancels the download in progress
	cancelPoll func() // cancels the poll in progress
}

// offer is a release that is waiting to be installed, or whose installation failed.
type offer struct {
	*choirv1.ReleaseRef
	queued bool
	// repeated is true if the node already serves this release in a smaller variant, and is
	// installing it again to try the preferred variant.
	repeated bool
	err      error // error from the last attempt to install the release
	failures int
	// retryAt is when the backoff after a failed installation ends. It is zero if the backoff is
	// over, or if the installation will not be retried.
	retryAt time.Time
}

func newOffers(wants func(model string) bool) offers {
	return offers{added: make(chan struct{}, 1), jobs: make(chan func(), 1), wants: wants,
		verified: map[string]uint64{}, shortages: map[string]memoryShortage{},
		interrupt: func() {}, cancelPoll: func() {}}
}

// errUnwanted is the permanent error for a release of a model that the node is not configured to
// serve.
var errUnwanted = transport.Permanent(errors.New(
	"the model is not listed under models in the node's configuration"))

// awaitsReoffer reports whether the release failed to install with a temporary error and its
// backoff has ended. The node retries such a release when a coordinator announces it again.
func (o *offer) awaitsReoffer() bool {
	return !o.queued && !transport.IsPermanent(o.err) && o.retryAt.IsZero()
}

// onChange sets the function that cancels the current poll.
func (o *offers) onChange(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.cancelPoll = f
}

// update queues the new releases that a poll reply announces. The `named` argument holds the model
// versions that the node reported in the poll.
//
// A release that is due for a retry is dropped if the coordinators no longer announce it. A change
// of roster ends the backoff of the other failed releases, because the new roster may let the node
// verify them.
func (o *offers) update(named map[string]uint64, reply *choirv1.PollReply, roster uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, ref := range reply.Releases {
		if ref.Version > named[ref.Model] {
			o.queue(ref, reply.Rollback)
		}
	}
	o.all = slices.DeleteFunc(o.all,
		func(one *offer) bool { return one.awaitsReoffer() && named[one.Model] < one.Version })
	for _, one := range o.all {
		if roster != o.roster && !one.repeated {
			one.retryAt = time.Time{}
		}
	}
	o.roster = roster
}

// queue adds a release to the installation queue, replacing any older release of the same model. A
// rollback goes to the front and interrupts the download in progress. Other releases do not
// interrupt it, because frequent releases could then prevent any download from finishing. o.mu must
// be held.
func (o *offers) queue(ref *choirv1.ReleaseRef, rollback bool) {
	one := &offer{ReleaseRef: ref}
	at := len(o.all)
	if i := slices.IndexFunc(o.all, func(x *offer) bool { return x.Model == ref.Model }); i >= 0 {
		if ref.Version <= o.all[i].Version && !o.all[i].awaitsReoffer() {
			return
		}
		if ref.Version == o.all[i].Version {
			one = o.all[i]
		}
		o.all = slices.Delete(o.all, i, i+1)
	}
	if one.queued = o.wants(ref.Model); !one.queued {
		one.err = errUnwanted
	} else if rollback && one.failures == 0 {
		at = 0
		o.interrupt()
	}
	o.all = o.all[:min(len(o.all), maxOffers-1)]
	o.all = slices.Insert(o.all, min(at, len(o.all)), one)
	select {
	case o.added <- struct{}{}:
	default:
	}
}

// next returns the next release to install. If none is queued, it returns nil and how long to wait
// before calling it again. It saves the `interrupt` callback, which is used to cancel the
// installation for more urgent work, such as a rollback.
func (o *offers) next(interrupt func()) (_ *choirv1.ReleaseRef, wait time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.interrupt, wait = interrupt, maxRefetchDelay
	for _, one := range o.all {
		switch left := time.Until(one.retryAt); {
		case one.queued:
			return one.ReleaseRef, 0
		case left > 0:
			wait = min(wait, left)
		// The backoff has ended for a release that the node already serves in a smaller variant.
		// Coordinators will not announce that release again, so queue it directly.
		case !one.retryAt.IsZero() && one.repeated:
			one.retryAt, one.queued = time.Time{}, true
			return one.ReleaseRef, 0
		case !one.retryAt.IsZero():
			one.retryAt = time.Time{}
			o.cancelPoll()
		}
	}
	return nil, wait
}

// forget drops the record of a model's failed installation. Polls then stop reporting that release,
// so the coordinators announce it again.
func (o *offers) forget(model string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = slices.DeleteFunc(o.all,
		func(one *offer) bool { return one.Model == model && !one.queued })
	delete(o.verified, model)
	o.cancelPoll()
}

// forgetTooLarge drops the releases that failed to install because they did not fit in memory.
// Polls then stop reporting them, so the coordinators announce them again.
func (o *offers) forgetTooLarge() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = slices.DeleteFunc(o.all, func(one *offer) bool { return errors.Is(one.err, errTooLarge) })
	o.cancelPoll()
}

// repeat queues a release that the node already serves in a smaller variant, in order to try the
// preferred variant again. It does nothing if the model already has a pending or failed release.
func (o *offers) repeat(ref *choirv1.ReleaseRef) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.ContainsFunc(o.all, func(one *offer) bool { return one.Model == ref.Model }) {
		o.all = append(o.all, &offer{ReleaseRef: ref, queued: true, repeated: true})
	}
}

// isRepeated reports whether a release is queued to be installed a second time. The node does this
// to replace a smaller variant with the preferred one (see offers.repeat).
func (o *offers) isRepeated(ref *choirv1.ReleaseRef) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(o.all,
		func(one *offer) bool { return one.ReleaseRef == ref && one.repeated })
}

// setShortage records that a model's release or preferred variant does not fit in memory. If l.text
// is empty, it clears that record instead.
func (o *offers) setShortage(model string, l memoryShortage) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.shortages[model] = l
	if l.text == "" {
		delete(o.shortages, model)
	}
}

// fallback returns the reason why the node serves a smaller variant of a model, or "" if it does
// not.
func (o *offers) fallback(model string) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.shortages[model].fallback
}

// markVerified records that a release has been verified against the audit log, downloaded and
// decoded.
func (o *offers) markVerified(ref *choirv1.ReleaseRef) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.verified[ref.Model] = ref.Version
}

// settle records the outcome of an attempt to install a release, and schedules a retry after a
// temporary error.
func (o *offers) settle(
	ref *choirv1.ReleaseRef, err error, jitter func(time.Duration) time.Duration,
) {
	o.mu.Lock()
	defer o.mu.Unlock()
	defer o.cancelPoll()
	i := slices.IndexFunc(o.all, func(one *offer) bool { return one.ReleaseRef == ref })
	if i < 0 {
		// A newer release of the model replaced this one in the queue during the installation, so
		// there is nothing to record.
		return
	}
	one := o.all[i]
	one.queued, one.err, one.failures = false, err, one.failures+1
	if err == nil {
		o.all = slices.Delete(o.all, i, i+1)
	} else if !transport.IsPermanent(err) {
		one.retryAt = time.Now().Add(jitter(min(time.Second<<min(one.failures, 16), maxRefetchDelay)))
	}
}

// list returns a copy of the pending and failed releases. It also returns, for each model, the
// latest version that was recorded with markVerified.
func (o *offers) list() (all []offer, verified map[string]uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, one := range o.all {
		all = append(all, *one)
	}
	return all, maps.Clone(o.verified)
}
