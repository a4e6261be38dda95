// Package releases installs released models in a node's prediction server. Coordinators announce
// new releases in their replies to the node's polls; this package calls such an announcement an
// offer. A Follower verifies each offered release against the audit log, then downloads, tests,
// saves and activates it. It also carries out recall orders, and reports to the coordinators which
// releases the node serves. These reports reveal nothing about privacy-protected rows.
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
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/blobs"
	"choir.example/node/internal/encodercache"
	"choir.example/node/internal/inference"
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
	// Server is the node's prediction server. If it is nil, no releases are installed.
	Server  *inference.Server
	Client  *transport.Client
	Witness *witness.Witness
	Recalls func() []*audit.Order // returns all recall orders that the node has verified
	Cache   *blobs.Cache
	// Trainer runs external models, and reports whether the node's rows are privacy-protected.
	Trainer   *training.Trainer
	Evaluator *acceptance.Evaluator
	Paused    func() bool // reports whether the schedule currently forbids training
	// MayReport reports whether a release's metrics may currently be sent to the coordinators.
	MayReport func(model string, version uint64) bool
	// Silenced reports whether masks hide the figures of a model. It may be nil.
	Silenced func(model string) bool
	// SetOutcomes, if not nil, fills in the canary outcomes that the server cannot count itself.
	SetOutcomes func(*inference.Serving)

	Log      *slog.Logger
	Refusals interface{ Inc() } // counts rejected releases
	// Released is called when the node starts to serve a new release. It may be nil.
	Released func(model string, version uint64, variant string)
	// Changed is called after a release has been replaced or recalled. It destroys data that was
	// derived from the old release, such as a personal model, and logs its own errors. It may be
	// nil.
	Changed func() error
}

// Follower installs the releases that coordinators announce to the node. It is safe for concurrent
// use, except that FinishRecalls, LoadSaved and Apply must not be called while the goroutine from
// Start is running.
type Follower struct {
	Config
	Deps
	offers offers

	// The remaining fields are used only by the goroutine that installs releases.
	warned map[string]bool // warnings that have already been logged
	// fetched holds the files of releases that are downloaded but not yet installed, keyed by model
	// name. It saves a second download if the installation is retried.
	fetched map[string][]byte
	// sizes caches the memory needed to load and serve each downloaded model file, keyed by blob
	// id.
	sizes map[[32]byte]size
	// loading holds the memory in bytes that is needed to load each model's release, keyed by model
	// name.
	loading map[string]int64

	// `compared` holds, by model name, the last evaluation of a release that was rejected because
	// it performed worse than the served release.
	compared      map[string]comparison
	retried       time.Time            // when retryRefused last checked for new rows
	basisFailedAt map[string]time.Time // when fetchBases last failed, keyed by model name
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

// HandlePollReply queues the new releases that a poll reply announces. It also starts collecting
// statistics for the canary releases in the reply. `named` holds the model versions that the node
// reported in the poll.
func (f *Follower) HandlePollReply(named map[string]uint64, reply *choirv1.PollReply) {
	f.offers.update(named, reply, f.rosterVersion())
	f.trackCanaries(reply.Canaries)
}

// OnChange registers the function that cancels the node's current poll, replacing any earlier
// function. The Follower calls it when the release versions or reports that were sent in the poll
// become outdated. The node then polls again.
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

// Versions returns the version of each model to report in a poll, so that coordinators announce
// only newer releases. For each model, this is the newest release that the node serves, has
// rejected or is still trying to install.
func (f *Follower) Versions() map[string]uint64 {
	// Read the pending releases first and the served ones second. A release leaves the pending list
	// only after it starts being served, so a release that is installed between the two reads is
	// not missed.
	all, _ := f.offers.list()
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

// Start installs new releases in the background until ctx is cancelled or stop is called. It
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

// followNext installs the next queued release. If none is queued, it does periodic maintenance and
// then waits for more work.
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

// betweenDownloads runs the given function on the goroutine that installs releases, and returns the
// function's error. Any download in progress is interrupted, and the function runs before the next
// download starts. Only one call to betweenDownloads may be active at a time.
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

// Apply downloads and installs a release. It returns true if the release need not be fetched again,
// because it is now either in use or permanently unusable.
func (f *Follower) Apply(ctx context.Context, ref *choirv1.ReleaseRef) (settled bool) {
	err := f.adopt(ctx, ref)
	settled = err == nil || transport.IsPermanent(err)
	switch {
	case !settled && ctx.Err() != nil:
		// The installation was interrupted. The release stays in the queue and is tried again
		// later.
		return false
	case errors.Is(err, errNoSchema):
		f.Log.Info("release not served: "+errNoSchema.Text, "model", ref.Model)
	case errors.Is(err, encodercache.ErrMissing):
		f.Log.Info("release is waiting for its text encoder", "model", ref.Model, "version", ref.Version)
	case err != nil:
		f.Refusals.Inc()
		f.warnOnce(ref, "release rejected; the previous release stays in use", "error", err)
	}
	// After a permanent error, mark the release as skipped so that it is not downloaded again. Do
	// not skip it if the node only lacks memory or a text encoder, because that may change later.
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
