// Package releases brings released models to a node's prediction server. Polls bring offers. A
// Follower has each release proven against the audit log, downloads and tests it, saves it and
// swaps it in. It also obeys recalls, and tells coordinators what the node serves, as far as that
// reveals nothing about protected rows.
package releases

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"choir.example/internal/reasons"
	"choir.example/node/inference"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/blobs"
	"choir.example/node/internal/encodercache"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/training"
	"choir.example/node/internal/transport"
	"choir.example/node/internal/witness"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Config says which releases a node serves.
type Config struct {
	Dir     string   // the node's directory
	Variant string   // replaced by int8 or float32 if a release lacks it
	Models  []string // nil: all
}

// Deps are the collaborators of a Follower.
type Deps struct {
	Server    *inference.Server // nil: releases stay offers
	Client    *transport.Client
	Witness   *witness.Witness
	Recalls   func() []*audit.Order // all that the node has verified
	Cache     *blobs.Cache
	Trainer   *training.Trainer // runs external models, and knows whether rows are protected
	Evaluator *acceptance.Evaluator
	Paused    func() bool // reports whether the owner wants no work now
	// reports whether metrics of a release may leave the node now
	MayReport func(model string, version uint64) bool

	Log      *slog.Logger
	Refusals interface{ Inc() }                                 // counts refused releases
	Released func(model string, version uint64, variant string) // a release is in use; may be nil
	// destroys what derives from releases that are no longer in use, and logs its error; may be nil
	Changed func() error
}

// Follower takes the releases that coordinators offer. It is safe for concurrent use, except that
// FinishRecalls, LoadSaved and Apply must not run beside Start.
type Follower struct {
	Config
	Deps
	offers offers

	// for the goroutine that takes releases
	warned  map[string]bool   // warnings about releases that were logged
	fetched map[string][]byte // by model: a release that could not be installed yet
	sizes   map[[32]byte]size // of downloaded files, by blob
	loading map[string]int64  // by model: Loading of the size that counts for it

	compared      map[string]comparison // by model: the last one of its refused release
	retried       time.Time             // when retryRefused last looked for new rows
	basisFailedAt map[string]time.Time  // by model: when fetchBases last failed
}

// New returns a follower that does not run yet.
func New(cfg Config, deps Deps) *Follower {
	f := &Follower{Config: cfg, Deps: deps, fetched: map[string][]byte{},
		sizes: map[[32]byte]size{}, loading: map[string]int64{},
		compared: map[string]comparison{}, basisFailedAt: map[string]time.Time{}}
	f.offers = newOffers(f.serves)
	return f
}

// serves reports whether the owner wants the releases of a model.
func (f *Follower) serves(model string) bool {
	return f.Models == nil || slices.Contains(f.Models, model)
}

// HandlePollReply takes the offers and canaries in the reply to a poll that named some versions.
func (f *Follower) HandlePollReply(named map[string]uint64, reply *choirv1.PollReply) {
	f.offers.update(named, reply, f.rosterVersion())
	f.trackCanaries(reply.Canaries)
}

// OnChange has cancel called when the next poll would say something else about releases. It
// replaces the function before.
func (f *Follower) OnChange(cancel func()) { f.offers.onChange(cancel) }

// HasQueued reports whether a release is about to be taken.
func (f *Follower) HasQueued() bool {
	all, _ := f.offers.list()
	return f.Server != nil && slices.ContainsFunc(all, func(o offer) bool { return o.queued })
}

func (f *Follower) rosterVersion() uint64 {
	roster, _ := f.Witness.Roster()
	return roster.Version
}

// Versions returns the newest version of each model that the node has, or need not hear of.
func (f *Follower) Versions() map[string]uint64 {
	all, _ := f.offers.list() // first: an offer goes after the server has it
	versions := map[string]uint64{}
	if f.Server != nil {
		versions = f.Server.Versions()
	}
	for _, one := range all {
		if !one.awaitsReoffer() {
			versions[one.Model] = max(versions[one.Model], one.Version)
		}
	}
	return versions
}

// Start takes offered releases until ctx ends or the returned function is called. Without a
// prediction server they stay offers.
func (f *Follower) Start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for f.Server != nil && ctx.Err() == nil {
			f.followNext(ctx)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// followNext takes the next offer, or waits for one.
func (f *Follower) followNext(ctx context.Context) {
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	ref, wait := f.offers.next(interrupt)
	select {
	case job := <-f.offers.jobs:
		job()
		return
	default:
	}
	if ref != nil {
		f.Apply(ctx, ref)
		return
	}
	f.pruneEncoders()
	changed := f.Trainer.Encoders.Changed()
	wait = min(wait, f.wakeAwaiting(), f.retryRefused(ctx), f.fetchBases(ctx))
	select {
	case <-changed:
	case <-ctx.Done():
	case <-f.offers.added:
	case <-time.After(wait):
	}
}

// betweenDownloads interrupts the download of a release, and calls do before the next one begins.
// Only one call may run at a time.
func (f *Follower) betweenDownloads(ctx context.Context, do func() error) error {
	if f.Server == nil {
		return do()
	}
	done := make(chan error, 1)
	select {
	case f.offers.jobs <- func() { done <- do() }:
	case <-ctx.Done():
	}
	f.offers.mu.Lock()
	f.offers.interrupt()
	f.offers.mu.Unlock()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

var errNoSchema = refusal.New("without a schema nobody knows its inputs; "+
	"give the job one, in which a text column with keep: true hands its texts to the trainer",
	reasons.ReleaseLacksSchema)

// Apply fetches a release and uses it. It reports whether the release is settled: in use, or
// unusable, so that it is not fetched again.
func (f *Follower) Apply(ctx context.Context, ref *choirv1.ReleaseRef) (settled bool) {
	err := f.adopt(ctx, ref)
	settled = err == nil || transport.IsPermanent(err)
	switch {
	case !settled && ctx.Err() != nil:
		return false // it stays queued
	case errors.Is(err, errNoSchema):
		f.Log.Info("release not served: "+errNoSchema.Text, "model", ref.Model)
	case errors.Is(err, encodercache.ErrMissing):
		f.Log.Info("release waits for its encoder", "model", ref.Model, "version", ref.Version)
	case err != nil:
		f.Refusals.Inc()
		f.warnOnce(ref, "release refused; the old one stays in use", "error", err)
	}
	if transport.IsPermanent(err) && !errors.Is(err, errTooLarge) && !isAwaiting(err) { // those may end
		f.Server.Skip(ref.Model, ref.Version)
	}
	f.offers.settle(ref, err, f.Client.Jitter)
	return settled
}

// maxWarnings is the maximum number of remembered warnings about releases.
const maxWarnings = 64

// warnOnce logs a warning about a release once.
func (f *Follower) warnOnce(ref *choirv1.ReleaseRef, message string, args ...any) {
	level, key := slog.LevelWarn, fmt.Sprint(ref.Model, ref.Version, message, args)
	if f.warned[key] {
		level = slog.LevelDebug
	}
	if len(f.warned) >= maxWarnings || f.warned == nil {
		f.warned = map[string]bool{}
	}
	f.warned[key] = true
	f.Log.Log(context.Background(), level, message,
		append([]any{"model", ref.Model, "version", ref.Version}, args...)...)
}
