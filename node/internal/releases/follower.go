// Package releases installs released models in a node's prediction server. Coordinators offer
// releases in their replies to polls. A Follower verifies each release against the audit log, then
// downloads, tests, saves and activates it. It also carries out recall orders, and reports to the
// coordinators which releases the node serves, without revealing anything about privacy-protected
// rows.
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

// Config specifies which releases a node serves.
type Config struct {
	Dir     string   // the node's directory
	Variant string   // preferred variant; falls back to int8, then float32
	Models  []string // models to serve; nil means all
}

// Deps holds the dependencies of a Follower.
type Deps struct {
	Server    *inference.Server // if nil, offered releases are not installed
	Client    *transport.Client
	Witness   *witness.Witness
	Recalls   func() []*audit.Order // returns all recall orders that the node has verified
	Cache     *blobs.Cache
	Trainer   *training.Trainer // runs external models and reports whether rows are protected
	Evaluator *acceptance.Evaluator
	Paused    func() bool // reports whether the schedule currently forbids training
	// MayReport reports whether a release's metrics may currently be sent to the coordinators.
	MayReport func(model string, version uint64) bool

	Log      *slog.Logger
	Refusals interface{ Inc() }                                 // counts rejected releases
	Released func(model string, version uint64, variant string) // called on activation; may be nil
	// Changed destroys data derived from releases that are no longer in use, and logs its own
	// errors. It may be nil.
	Changed func() error
}

// Follower installs the releases that coordinators offer. It is safe for concurrent use, except
// that FinishRecalls, LoadSaved and Apply must not be called while the goroutine from Start is
// running.
type Follower struct {
	Config
	Deps
	offers offers

	// The remaining fields are used only by the goroutine that installs releases.
	warned  map[string]bool   // warnings that have already been logged
	fetched map[string][]byte // per model, a downloaded release that is not yet installed
	sizes   map[[32]byte]size // memory usage of downloaded files, by blob id
	loading map[string]int64  // per model, the memory that is budgeted for loading it

	compared      map[string]comparison // per model, the last test of its rejected release
	retried       time.Time             // when retryRefused last checked for new rows
	basisFailedAt map[string]time.Time  // per model, when fetchBases last failed
}

// New returns a Follower. Call Start to run it.
func New(cfg Config, deps Deps) *Follower {
	f := &Follower{Config: cfg, Deps: deps, fetched: map[string][]byte{},
		sizes: map[[32]byte]size{}, loading: map[string]int64{},
		compared: map[string]comparison{}, basisFailedAt: map[string]time.Time{}}
	f.offers = newOffers(f.serves)
	return f
}

// serves reports whether the node is configured to serve a model.
func (f *Follower) serves(model string) bool {
	return f.Models == nil || slices.Contains(f.Models, model)
}

// HandlePollReply processes the offers and canaries in a poll reply. The first argument holds the
// model versions that the node reported in the poll.
func (f *Follower) HandlePollReply(named map[string]uint64, reply *choirv1.PollReply) {
	f.offers.update(named, reply, f.rosterVersion())
	f.trackCanaries(reply.Canaries)
}

// OnChange registers cancel to be called when the release information in the current poll becomes
// outdated. It replaces any previously registered function.
func (f *Follower) OnChange(cancel func()) { f.offers.onChange(cancel) }

// HasQueued reports whether any release is queued for installation.
func (f *Follower) HasQueued() bool {
	all, _ := f.offers.list()
	return f.Server != nil && slices.ContainsFunc(all, func(o offer) bool { return o.queued })
}

func (f *Follower) rosterVersion() uint64 {
	roster, _ := f.Witness.Roster()
	return roster.Version
}

// Versions returns, for each model, the latest version that the node already has or does not need
// to be offered again.
func (f *Follower) Versions() map[string]uint64 {
	all, _ := f.offers.list() // read first, because an offer is removed only after the server has it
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

// Start installs offered releases in the background until ctx is cancelled or stop is called. It
// installs nothing if there is no prediction server.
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

// followNext installs the next queued offer. If there is none, it does periodic maintenance and
// waits.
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

// betweenDownloads interrupts any release download in progress, and calls do before the next
// download starts. Only one call may run at a time.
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

var errNoSchema = refusal.New("the model's inputs are unknown without a schema; add a schema to "+
	"the job, with keep: true on any text column whose raw text the trainer needs",
	reasons.ReleaseLacksSchema)

// Apply downloads and installs a release. It reports whether the release is settled, which means
// that it is either in use or permanently unusable, and will not be fetched again.
func (f *Follower) Apply(ctx context.Context, ref *choirv1.ReleaseRef) (settled bool) {
	err := f.adopt(ctx, ref)
	settled = err == nil || transport.IsPermanent(err)
	switch {
	case !settled && ctx.Err() != nil:
		return false // the offer stays queued
	case errors.Is(err, errNoSchema):
		f.Log.Info("release not served: "+errNoSchema.Text, "model", ref.Model)
	case errors.Is(err, encodercache.ErrMissing):
		f.Log.Info("release is waiting for its text encoder", "model", ref.Model, "version", ref.Version)
	case err != nil:
		f.Refusals.Inc()
		f.warnOnce(ref, "release rejected; the previous release stays in use", "error", err)
	}
	// Do not skip a release permanently for lack of memory or of an encoder, because both can be
	// temporary.
	if transport.IsPermanent(err) && !errors.Is(err, errTooLarge) && !isAwaiting(err) {
		f.Server.Skip(ref.Model, ref.Version)
	}
	f.offers.settle(ref, err, f.Client.Jitter)
	return settled
}

// maxWarnings is the maximum number of warnings that warnOnce tracks for deduplication.
const maxWarnings = 64

// warnOnce logs a warning about a release. Repeats of the same warning are logged at debug level.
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
