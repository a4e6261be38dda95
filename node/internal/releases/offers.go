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
	maxOffers       = 256              // models whose releases wait or have failed
	maxRefetchDelay = 30 * time.Minute // longest pause before a release is tried again
)

// offers are the releases that coordinators have offered and the node does not serve. Polls add
// them, and another goroutine takes them, so that neither a task nor a slow download holds up the
// other. Polls name an offer as if the node had it, so that they wait for news.
type offers struct {
	added chan struct{} // signals a new offer; buffers one
	jobs  chan func()   // runs between two downloads; buffers one
	wants func(model string) bool

	mu  sync.Mutex // guards the fields below
	all []*offer   // one for each model, in the order in which to take them
	// by model: the newest version that the node has proven, downloaded and read
	verified   map[string]uint64
	shortages  map[string]memoryShortage // by model: what the node lacks memory for
	roster     uint64                    // version at the last poll
	interrupt  func()                    // stops the download under way
	cancelPoll func()                    // ends the poll under way
}

// offer is a release that the node does not serve.
type offer struct {
	*choirv1.ReleaseRef
	queued   bool
	repeated bool  // the release is in use, and the node looks for a better variant of it
	err      error // of the last try
	failures int
	retryAt  time.Time // when polls ask for it again; zero if they do, or never will
}

func newOffers(wants func(model string) bool) offers {
	return offers{added: make(chan struct{}, 1), jobs: make(chan func(), 1), wants: wants,
		verified: map[string]uint64{}, shortages: map[string]memoryShortage{},
		interrupt: func() {}, cancelPoll: func() {}}
}

// errUnwanted settles the offer of a model that the owner has left out.
var errUnwanted = transport.Permanent(errors.New("the configuration names other models"))

// awaitsReoffer reports whether a failed offer waits for a coordinator to repeat it.
func (o *offer) awaitsReoffer() bool {
	return !o.queued && !transport.IsPermanent(o.err) && o.retryAt.IsZero()
}

// onChange sets the function that ends the next poll.
func (o *offers) onChange(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.cancelPoll = f
}

// update queues the releases in the reply to a poll that named some versions. It forgets failed
// ones that were withdrawn, and tries them again if the roster has changed.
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

// queue adds a release. A rollback interrupts the download under way. Other releases wait for
// it: they may come faster than the line carries them. o.mu must be held.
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

// next returns the release to take now; a rollback calls interrupt. Without one it returns when to
// look again.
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
		case !one.retryAt.IsZero() && one.repeated: // no coordinator offers it
			one.retryAt, one.queued = time.Time{}, true
			return one.ReleaseRef, 0
		case !one.retryAt.IsZero():
			one.retryAt = time.Time{}
			o.cancelPoll()
		}
	}
	return nil, wait
}

// forget lets polls ask again for the releases of a model that were not taken.
func (o *offers) forget(model string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = slices.DeleteFunc(o.all,
		func(one *offer) bool { return one.Model == model && !one.queued })
	delete(o.verified, model)
	o.cancelPoll()
}

// forgetTooLarge lets polls ask again for the releases that did not fit.
func (o *offers) forgetTooLarge() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = slices.DeleteFunc(o.all, func(one *offer) bool { return errors.Is(one.err, errTooLarge) })
	o.cancelPoll()
}

// repeat queues a release that is in use, unless its model has an offer.
func (o *offers) repeat(ref *choirv1.ReleaseRef) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.ContainsFunc(o.all, func(one *offer) bool { return one.Model == ref.Model }) {
		o.all = append(o.all, &offer{ReleaseRef: ref, queued: true, repeated: true})
	}
}

// isRepeated reports whether repeat has queued a release.
func (o *offers) isRepeated(ref *choirv1.ReleaseRef) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(o.all,
		func(one *offer) bool { return one.ReleaseRef == ref && one.repeated })
}

// setShortage records what the node lacks memory for; an empty text removes it.
func (o *offers) setShortage(model string, l memoryShortage) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.shortages[model] = l
	if l.text == "" {
		delete(o.shortages, model)
	}
}

// fallback says why the node serves a smaller variant of a model. It is empty if it does not.
func (o *offers) fallback(model string) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.shortages[model].fallback
}

// markVerified records that a release is proven, downloaded and readable.
func (o *offers) markVerified(ref *choirv1.ReleaseRef) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.verified[ref.Model] = ref.Version
}

// settle records how a try ended.
func (o *offers) settle(
	ref *choirv1.ReleaseRef, err error, jitter func(time.Duration) time.Duration,
) {
	o.mu.Lock()
	defer o.mu.Unlock()
	defer o.cancelPoll()
	i := slices.IndexFunc(o.all, func(one *offer) bool { return one.ReleaseRef == ref })
	if i < 0 {
		return // a newer one has replaced it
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
