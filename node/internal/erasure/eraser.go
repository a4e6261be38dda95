package erasure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/node/inference"
	"choir.example/node/store"
)

// Eraser has the parts of a node that hold rows, or something that derives from them. It is safe
// for concurrent use.
type Eraser struct {
	Tables *store.Tables
	Server *inference.Server // nil if the node serves no predictions
	Log    *slog.Logger
	Now    func() time.Time // the node's time
	Busy   func() bool      // reports whether the node works on a round
	// DropState destroys what the node has computed from its rows and keeps on the disk. It keeps
	// no more of that until resume is called.
	DropState func() (resume func(), err error)
	// DropPersonal is DropState for the personal models. It may be nil.
	DropPersonal func() (resume func(), err error)
	// TrainerData says that the node's trainer may read data of its own, which no erasure reaches.
	TrainerData bool

	delays atomic.Int32

	mu    sync.Mutex // held while rows go; guards the field below
	swept time.Time  // of the last sweep, for its running time; zero before the first
}

// Show returns what the node holds about an owner.
func (r *Eraser) Show(ctx context.Context, id string) (*store.Owned, error) {
	return r.show(r.Tables.FindOwner(ctx, id, true))
}

// show adds what the tables do not know.
func (r *Eraser) show(found *store.Owned, err error) (*store.Owned, error) {
	if err != nil {
		return nil, err
	}
	found.TrainerData = r.TrainerData
	if r.Server != nil {
		r.Server.FindOwner(found)
	}
	return found, nil
}

// Erase destroys what the node holds about an owner, and returns how much that was. Once the order
// is durable, the end of ctx does not stop it. If damage keeps it from finishing, it returns both
// what it found and an error.
func (r *Eraser) Erase(ctx context.Context, id string) (*store.Owned, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	found, err := r.Tables.FindOwner(ctx, id, false)
	if err != nil {
		return nil, fmt.Errorf("nothing was erased: %w", err)
	}
	return r.erase(ctx, found, "an owner was erased")
}

// Ownerless counts the rows and remembered predictions that lack an owner, and with destroy erases
// them.
func (r *Eraser) Ownerless(ctx context.Context, destroy bool) (*store.Owned, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	found, err := r.Tables.FindOwnerless(ctx)
	if err != nil || !destroy {
		return r.show(found, err)
	}
	return r.erase(ctx, found, "the rows without an owner were erased")
}

// erase destroys rows that the tables have found, and logs a message. r.mu must be held.
func (r *Eraser) erase(
	ctx context.Context, found *store.Owned, message string,
) (*store.Owned, error) {
	found.TrainerData = r.TrainerData
	resume, err := r.dropPersonal() // also without rows, or the answers would tell
	defer resume()
	if err != nil {
		return nil, fmt.Errorf("no row was erased: %w", err)
	}
	if found.Count() > 0 || found.Err() != nil { // first, because a restart finishes only the tables
		resume, err := r.DropState()
		defer resume()
		if err != nil {
			return nil, fmt.Errorf("no row was erased: %w", err)
		}
	}
	err = r.change(found, func() error { return r.Tables.Erase(context.WithoutCancel(ctx), found) })
	if err != nil {
		r.Log.Error("an erasure failed", "error", err)
		if found.Err() == nil || found.Tombstone == nil || !found.Tombstone.Unfinished {
			return nil, err
		}
		return found, err
	}
	for i := range found.Predictions {
		found.Predictions[i].Rows = nil
	}
	r.Log.Info(message, "rows", found.Count())
	return found, nil
}

// Suspend hides the rows of exactly these owners. It forgets the remembered predictions of those
// that are fresh.
// With keep, no hidden row comes back.
func (r *Eraser) Suspend(ctx context.Context, ids, fresh []string, keep bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	suspend := r.Tables.Suspend
	if keep {
		suspend = r.Tables.SuspendAlso
	}
	var failed error
	if len(ids)+len(fresh) > 0 { // not only for fresh ones: a crash may have come after their order
		var resume func()
		resume, failed = r.dropPersonal()
		defer resume()
	}
	failed = cmp.Or(r.change(nil, func() error { return suspend(ctx, ids) }), failed)
	if r.Server == nil {
		return failed
	}
	for _, id := range fresh {
		found, err := r.Tables.FindOwner(ctx, id, false)
		if err == nil {
			err = r.change(found, func() error { return nil })
		}
		failed = cmp.Or(failed, err)
	}
	return failed
}

func (r *Eraser) dropPersonal() (resume func(), err error) {
	if r.DropPersonal == nil {
		return func() {}, nil
	}
	return r.DropPersonal()
}

// change runs a change of the tables, during which predictions go on. erased may be nil.
func (r *Eraser) change(erased *store.Owned, do func() error) error {
	if r.Server == nil {
		return do()
	}
	return r.Server.Forget(erased, do)
}

// Sweep expires rows. It fills in how.Ran.
func (r *Eraser) Sweep(ctx context.Context, how store.Sweep) (all []store.Expiry, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	how.Ran, r.swept = now.Sub(cmp.Or(r.swept, now)), now
	before, _ := r.Tables.Expiries()
	err = r.change(nil, func() error {
		if how.Destroy {
			err = r.Tables.FinishErasures(ctx)
		}
		var failed error
		all, failed = r.Tables.Expire(ctx, how)
		return errors.Join(err, failed)
	})
	r.logExpiries(before, all)
	return all, err
}

// logExpiries logs destroyed rows, and tables that begin to hide rows.
func (r *Eraser) logExpiries(before, now []store.Expiry) {
	wasHidden := map[string]bool{}
	for _, e := range before {
		wasHidden[e.Table] = e.Hidden > 0
	}
	for _, e := range now {
		if e.Destroyed > 0 {
			r.Log.Info("expired rows were destroyed", "table", e.Table, "rows", e.Destroyed)
		}
		if e.Hidden > 0 && !wasHidden[e.Table] {
			r.Log.Warn("expired rows are hidden", "table", e.Table, "rows", e.Hidden, "reason", e.Why)
		}
	}
}

// Expiries returns the result of the last sweep. On a node that does not run, it first hides the
// expired rows.
func (r *Eraser) Expiries() []store.Expiry {
	all, ok := r.Tables.Expiries()
	if !ok {
		all, _ = r.Sweep(context.Background(), store.Sweep{}) // Why has a table's error
	}
	return all
}

const (
	sweepInterval      = time.Hour
	clockCheckInterval = time.Minute // how often to check whether the clock has stepped
	// A sweep that finds rows makes a round start again, so it waits for the round, but not for ever.
	maxSweepDelay = 6 * time.Hour
)

// Delay makes sweeps wait as for a round, until done is called. A sweep would end a backup.
func (r *Eraser) Delay() (done func()) {
	r.delays.Add(1)
	return func() { r.delays.Add(-1) }
}

// Start sweeps once, so that nothing uses expired rows. It then sweeps every hour, and after a step
// of the clock, until ctx ends or the returned function is called.
func (r *Eraser) Start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var swept, sweptAtNodeTime time.Time // the last sweep by running time, and by the node's time
	sweep := func() {
		swept, sweptAtNodeTime = time.Now(), r.Now().Round(0)
		if _, err := r.Sweep(ctx, store.Sweep{Destroy: true}); err != nil && ctx.Err() == nil {
			r.Log.Error("rows were not forgotten", "error", err)
		}
	}
	sweep()
	var wg sync.WaitGroup
	wg.Go(func() {
		for pause.For(ctx, clockCheckInterval) == nil {
			ran := time.Since(swept)
			stepped := (r.Now().Sub(sweptAtNodeTime) - ran).Abs() > clockCheckInterval
			if ran >= maxSweepDelay || (ran >= sweepInterval || stepped) && !r.Busy() &&
				r.delays.Load() == 0 {
				sweep()
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}
