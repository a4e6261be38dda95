// Package personalize maintains a personal model for each release that a node serves. A personal
// model is the release adapted to the node's own rows. The package trains it in the background when
// a release arrives and when the rows change, saves it, and destroys it when rows are erased.
//
//	a := personalize.New(cfg, deps)
//	a.Load()
//	go a.Run(ctx)
//	own := a.Of(release) // if nil, predict with the federated model
//
// No part of a personal model leaves the node.
package personalize

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/node/inference"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/schedule"
	"choir.example/node/store"
)

// Config holds the node owner's settings for personal models.
type Config struct {
	Dir string // the node's directory
	// Personalise enables or disables personal models. If it is nil and the node's rows are
	// privacy-protected, personal models are disabled. If it is nil and they are not, each
	// release's job decides.
	Personalise *bool
	Protects    bool // whether the node's policy requires differential privacy
}

// Deps holds the dependencies of an Adapter.
type Deps struct {
	Server    *inference.Server     // if nil, the Adapter only destroys saved models
	Evaluator *acceptance.Evaluator // provides the rows for each release
	Schedule  *schedule.Schedule
	Now       func() time.Time
	Log       *slog.Logger
}

// Adapter trains and holds a node's personal models. It is safe for concurrent use.
type Adapter struct {
	Config
	Deps
	entries atomic.Pointer[map[string]*entry] // by model name; the map and entries are immutable
	wake    chan struct{}

	mu        sync.Mutex // guards updates to entries and files, and the fields below
	suspended int
	abort     context.CancelCauseFunc // cancels the training in progress, if any
}

// entry is the outcome of adapting one release.
type entry struct {
	savedModel
	release   *model.Model
	source    *store.Snapshot // closed snapshot; its Err reports whether rows were since removed
	table     *store.Store    // nil if the node had no table for the release
	reason    string          // why there is no personal model
	failed    bool
	notBefore time.Time // earliest time at which new rows trigger retraining
	loaded    bool      // loaded from disk after a restart, so the rows may have changed
}

// New returns an Adapter that has no personal models. Call Load to read the saved ones.
func New(cfg Config, deps Deps) *Adapter {
	a := &Adapter{Config: cfg, Deps: deps, wake: make(chan struct{}, 1),
		abort: func(error) {}}
	a.entries.Store(&map[string]*entry{})
	return a
}

// Of returns the personal model of a release in use, or nil.
func (a *Adapter) Of(release *model.Model) *personal.Model {
	if e := a.entryOf(release); e != nil {
		return e.Model
	}
	return nil
}

func (a *Adapter) entryOf(release *model.Model) *entry {
	e := (*a.entries.Load())[release.Name]
	if e == nil || e.release != release || e.isErased() {
		return nil
	}
	return e
}

// wants reports whether a release in use should get a personal model. If the node's rows are
// privacy-protected, only the node owner can enable this; the job's setting is ignored.
func (a *Adapter) wants(release *model.Model, version uint64) bool {
	if !personal.SupportsModel(release) {
		return false
	}
	if a.Personalise != nil {
		return *a.Personalise
	}
	b := a.Evaluator.Basis(release.Name)
	return b.Release == version && b.Personalise && !b.Private && !a.Protects
}

// Suspend destroys all personal models, and prevents training until resume is called. Every erasure
// calls Suspend, even if the node has no rows of the customer. Otherwise, a change in predictions
// would reveal that the node had such rows.
func (a *Adapter) Suspend() (resume func(), err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.suspended++
	a.abort(store.ErrErased)
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.suspended--
		a.wakeUp()
	}, a.keepOnly(func(*entry) bool { return false })
}

// Prune destroys the personal models whose release is no longer in use or whose rows were erased.
// It also wakes Run to adapt any new releases.
func (a *Adapter) Prune() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	defer a.wakeUp()
	err := a.keepOnly(a.isCurrent)
	if err != nil {
		a.Log.Error("cannot destroy a personal model", "error", err)
	}
	return err
}

func (a *Adapter) isCurrent(e *entry) bool {
	used, _ := a.Server.Model(e.release.Name)
	return used == e.release && !e.isErased()
}

// isErased reports whether rows were erased or deleted from the entry's table after the entry was
// created.
func (e *entry) isErased() bool { return e.source != nil && e.source.Erased() }

// keepOnly keeps the entries that the callback selects and removes the others. It destroys every
// saved model that does not belong to a remaining entry. The caller must hold mu.
func (a *Adapter) keepOnly(keeps func(*entry) bool) error {
	next := maps.Clone(*a.entries.Load())
	maps.DeleteFunc(next, func(_ string, e *entry) bool { return !keeps(e) })
	a.entries.Store(&next)
	return a.destroyOthers(next)
}

// put stores an entry, which makes its model available for predictions. The caller must hold mu.
func (a *Adapter) put(e *entry) {
	next := maps.Clone(*a.entries.Load())
	next[e.release.Name] = e
	a.entries.Store(&next)
}

func (a *Adapter) wakeUp() {
	select {
	case a.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}
