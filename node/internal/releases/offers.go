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
	maxOffers       = 256              // maximum number of models with pending or failed offers
	maxRefetchDelay = 30 * time.Minute // maximum backoff before a release is retried
)

// offers holds the releases that coordinators have offered and that the node does not serve yet.
// The polling goroutine adds offers and a separate goroutine installs them, so tasks and slow
// downloads do not block each other. Polls report an offered release as if the node already had it,
// so that the long poll waits for something new.
type offers struct {
	added chan struct{} // signals a new offer; capacity 1
	jobs  chan func()   // functions to run between downloads; capacity 1
	wants func(model string) bool

	mu  sync.Mutex // guards the fields below
	all []*offer   // at most one per model, in installation order
	// verified holds, per model, the latest version that the node has verified against the audit
	// log, downloaded and decoded.
	verified   map[string]uint64
	shortages  map[string]memoryShortage // by model
	roster     uint64                    // roster version at the last poll
	interrupt  func()                    // cancels the download in progress
	cancelPoll func()                    // cancels the poll in progress
}

// offer is a release that is waiting to be installed, or whose installation failed.
type offer struct {
	*choirv1.ReleaseRef
	queued   bool
	repeated bool  // the release is in use, and the node is retrying a better variant
	err      error // error from the last attempt
	failures int
	retryAt  time.Time // when the backoff ends; zero if it has ended or there will be no retry
}

func newOffers(wants func(model string) bool) offers {
	return offers{added: make(chan struct{}, 1), jobs: make(chan func(), 1), wants: wants,
		verified: map[string]uint64{}, shortages: map[string]memoryShortage{},
		interrupt: func() {}, cancelPoll: func() {}}
}

// errUnwanted is the permanent error for an offer of a model that the node is not configured to
// serve.
var errUnwanted = transport.Permanent(errors.New(
	"the model is not listed under models in the node's configuration"))

// awaitsReoffer reports whether a failed offer is waiting for a coordinator to offer it again.
func (o *offer) awaitsReoffer() bool {
	return !o.queued && !transport.IsPermanent(o.err) && o.retryAt.IsZero()
}

// onChange sets the function that cancels the current poll.
func (o *offers) onChange(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.cancelPoll = f
}

// update queues the releases in a poll reply. Its first argument holds the model versions that the
// node reported in the poll. It drops failed offers that the coordinators have withdrawn. If the
// roster has changed, it ends the backoff of the other failed offers.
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

// queue adds an offer. A rollback interrupts the download in progress. Any other release waits for
// that download to finish, because new releases may arrive faster than the node can download them.
// o.mu must be held.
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

// next returns the next release to install, and registers a callback to be called if a rollback
// arrives. If nothing is queued, it returns the time until next should be called again.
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
		case !one.retryAt.IsZero() && one.repeated: // coordinators will not offer it again
			one.retryAt, one.queued = time.Time{}, true
			return one.ReleaseRef, 0
		case !one.retryAt.IsZero():
			one.retryAt = time.Time{}
			o.cancelPoll()
		}
	}
	return nil, wait
}

// forget drops a model's failed offers, so that polls request its releases again.
func (o *offers) forget(model string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = slices.DeleteFunc(o.all,
		func(one *offer) bool { return one.Model == model && !one.queued })
	delete(o.verified, model)
	o.cancelPoll()
}

// forgetTooLarge drops the offers that did not fit in memory, so that polls request them again.
func (o *offers) forgetTooLarge() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = slices.DeleteFunc(o.all, func(one *offer) bool { return errors.Is(one.err, errTooLarge) })
	o.cancelPoll()
}

// repeat queues a release that is already in use, to try a better variant. It does nothing if the
// model already has an offer.
func (o *offers) repeat(ref *choirv1.ReleaseRef) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.ContainsFunc(o.all, func(one *offer) bool { return one.Model == ref.Model }) {
		o.all = append(o.all, &offer{ReleaseRef: ref, queued: true, repeated: true})
	}
}

// isRepeated reports whether the release was queued by repeat.
func (o *offers) isRepeated(ref *choirv1.ReleaseRef) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(o.all,
		func(one *offer) bool { return one.ReleaseRef == ref && one.repeated })
}

// setShortage records a model's memory shortage. A shortage with an empty text removes the record.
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
		return // a newer offer has replaced this one
	}
	one := o.all[i]
	one.queued, one.err, one.failures = false, err, one.failures+1
	if err == nil {
		o.all = slices.Delete(o.all, i, i+1)
	} else if !transport.IsPermanent(err) {
		one.retryAt = time.Now().Add(jitter(min(time.Second<<min(one.failures, 16), maxRefetchDelay)))
	}
}

// list returns copies of the offers and of the verified versions.
func (o *offers) list() (all []offer, verified map[string]uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, one := range o.all {
		all = append(all, *one)
	}
	return all, maps.Clone(o.verified)
}
