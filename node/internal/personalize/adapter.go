// Package personalize maintains a personal model for each release that a node serves. A personal
// model is the release adapted to the node's own rows. The package trains this model in the
// background when a release arrives and when the rows change. It saves the model on disk, and
// destroys it when rows are erased.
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
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/schedule"
	"choir.example/node/store"
)

// Config holds the node owner's settings for personal models.
type Config struct {
	Dir string // the node's directory
	// Personalise enables or disables personal models. If it is nil, each release follows the
	// setting of the job that produced it. On a node with protected rows, however, nil disables
	// personal models.
	Personalise *bool
	Protects    bool // whether the node's policy requires differential privacy
}

// Deps holds the dependencies of an Adapter.
type Deps struct {
	// Server is the prediction server. If it is nil, the Adapter trains nothing and can only
	// destroy saved personal models.
	Server    *inference.Server
	Evaluator *acceptance.Evaluator // provides the rows for each release
	Schedule  *schedule.Schedule
	Now       func() time.Time
	Log       *slog.Logger
}

// Adapter trains and holds a node's personal models. It is safe for concurrent use.
type Adapter struct {
	Config
	Deps
	// entries holds the latest training result for each model, keyed by model name. The map and its
	// values are never modified; an update replaces the whole map.
	entries atomic.Pointer[map[string]*entry]
	wake    chan struct{}

	// mu must be held to replace the `entries` map or to change a personal model's file. It also
	// guards the fields below.
	mu        sync.Mutex
	suspended int
	abort     context.CancelCauseFunc // cancels the training in progress, if any
}

// entry is the result of trying to train a personal model for one release. It holds either the
// model or the reason why there is none.
type entry struct {
	savedModel
	release *model.Model
	// source is a snapshot of the table from when the model was trained or loaded. It is already
	// closed, and is kept only to detect later changes to the rows.
	source    *store.Snapshot
	table     *store.Store // nil if the node had no table for the release
	reason    string       // why there is no personal model
	failed    bool
	notBefore time.Time // earliest time at which new rows trigger retraining
	// loaded is true if the model was read from disk after a restart. The rows may then have
	// changed since it was trained.
	loaded bool
	// outdated is true if an earlier version saved the model, and it should be retrained.
	outdated bool
}

// New returns an Adapter that has no personal models. Call Load to read the saved ones.
func New(cfg Config, deps Deps) *Adapter {
	a := &Adapter{Config: cfg, Deps: deps, wake: make(chan struct{}, 1),
		abort: func(error) {}}
	a.entries.Store(&map[string]*entry{})
	return a
}

// Of returns the personal model for a release that the node is using, or nil if there is none.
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

// wants reports whether a release in use should get a personal model.
func (a *Adapter) wants(release *model.Model, version uint64) bool {
	return personal.SupportsModel(release) && a.Allows(release) &&
		(a.Personalise != nil || a.Evaluator.Basis(release.Name).Release == version)
}

// Allows reports whether a release may be adapted to the node's rows. If these are
// privacy-protected, only the node owner can allow it; the job's setting is ignored.
func (a *Adapter) Allows(release *model.Model) bool {
	return a.AllowsBasis(a.Evaluator.Basis(release.Name))
}

// AllowsBasis is like Allows, but also works for a release that is not served yet.
func (a *Adapter) AllowsBasis(b acceptance.Basis) bool {
	if a.Personalise != nil {
		return *a.Personalise
	}
	return b.Personalise && !b.Private && !a.Protects
}

// Suspend destroys all personal models, and prevents training until resume is called. Every erasure
// calls Suspend, even if the node has no rows of the customer being erased. If the models were
// destroyed only when such rows exist, a change in predictions would reveal that the node had that
// customer. The models of tables that describe no customers are kept.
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
	}, a.keepOnly((*entry).hasNoCustomers, a.filesWithoutCustomers()...)
}

// Prune destroys each personal model whose release is no longer in use, or whose table has had rows
// erased. It also wakes Run to train personal models for any new releases.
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

// isErased reports whether rows were erased or deleted from the table after the personal model was
// trained or loaded.
func (e *entry) isErased() bool { return e.source != nil && e.source.Erased() }

// keepOnly removes from a.entries every training result for which the callback returns false. It
// then destroys all personal model files except those of the remaining results and the spared ones.
// The caller must hold a.mu.
func (a *Adapter) keepOnly(keeps func(*entry) bool, spared ...string) error {
	next := maps.Clone(*a.entries.Load())
	maps.DeleteFunc(next, func(_ string, e *entry) bool { return !keeps(e) })
	a.entries.Store(&next)
	return a.destroyOthers(next, spared...)
}

// put adds a training result to a.entries, which makes its personal model available for
// predictions. The caller must hold a.mu.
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
