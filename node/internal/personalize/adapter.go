// Package personalize keeps a personal model for each release that a node serves. It trains one in
// the background after a release and as the rows change, saves it, and gives it up when rows are
// erased.
//
//	a := personalize.New(cfg, deps)
//	a.Load()
//	go a.Run(ctx)
//	own := a.Of(release) // nil: answer with the shared model
//
// Nothing of a personal model leaves the node.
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

// Config has the owner's settings.
type Config struct {
	Dir string // the node's directory
	// whether to adapt releases; nil leaves it to their jobs, unless rows are protected
	Personalise *bool
	Protects    bool // whether the node's policy demands differential privacy
}

// Deps are the collaborators of an Adapter.
type Deps struct {
	Server    *inference.Server     // nil: it only destroys saved models
	Evaluator *acceptance.Evaluator // knows the rows of each release
	Schedule  *schedule.Schedule
	Now       func() time.Time
	Log       *slog.Logger
}

// Adapter has the personal models of a node. It is safe for concurrent use.
type Adapter struct {
	Config
	Deps
	entries atomic.Pointer[map[string]*entry] // by model name; neither map nor entries are changed
	wake    chan struct{}

	mu        sync.Mutex // guards changes of entries and files, and the fields below
	suspended int
	abort     context.CancelCauseFunc // ends the training under way; may be nil
}

// entry is the outcome of adapting one release.
type entry struct {
	savedModel
	release   *model.Model
	source    *store.Snapshot // closed; its Err tells whether rows have gone since
	table     *store.Store    // nil if the node had none
	reason    string          // why there is no personal model
	failed    bool
	notBefore time.Time // until when new rows are no reason to train again
	loaded    bool      // it is from before a restart, so the rows may have changed
}

// New returns an adapter without personal models.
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

// wants reports whether a release in use is to be adapted. A coordinator's word does not suffice
// where the node knows that its rows are protected.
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

// Suspend destroys all personal models, and trains none until resume is called. An erasure calls it
// whether or not the node has the customer, or the answers would tell.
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

// Prune destroys the personal models whose release is no longer in use, or whose rows were erased,
// and has new releases adapted.
func (a *Adapter) Prune() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	defer a.wakeUp()
	err := a.keepOnly(a.isCurrent)
	if err != nil {
		a.Log.Error("a personal model is not destroyed", "error", err)
	}
	return err
}

func (a *Adapter) isCurrent(e *entry) bool {
	used, _ := a.Server.Model(e.release.Name)
	return used == e.release && !e.isErased()
}

// isErased reports whether rows of the entry's table were erased or deleted since it was made.
func (e *entry) isErased() bool { return e.source != nil && e.source.Erased() }

// keepOnly drops the other entries, and destroys all files but those of the kept ones. The caller
// holds mu.
func (a *Adapter) keepOnly(keeps func(*entry) bool) error {
	next := maps.Clone(*a.entries.Load())
	maps.DeleteFunc(next, func(_ string, e *entry) bool { return !keeps(e) })
	a.entries.Store(&next)
	return a.destroyOthers(next)
}

// put puts an entry in use. The caller holds mu.
func (a *Adapter) put(e *entry) {
	next := maps.Clone(*a.entries.Load())
	next[e.release.Name] = e
	a.entries.Store(&next)
}

func (a *Adapter) wakeUp() {
	select {
	case a.wake <- struct{}{}:
	default: // an earlier signal is still unread
	}
}
