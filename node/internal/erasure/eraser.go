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
	"choir.example/node/internal/inference"
	"choir.example/node/store"
)

// Eraser expires and erases rows in all components of a node that hold rows or data derived from
// them. It is safe for concurrent use.
type Eraser struct {
	Tables *store.Tables
	Server *inference.Server // nil if the node serves no predictions
	Log    *slog.Logger
	Now    func() time.Time // the node's clock
	Busy   func() bool      // reports whether the node is working on a round
	// DropState destroys the data on disk that the node has computed from its rows. The node stores
	// no more such data until the returned function is called. DropState may be nil.
	DropState func() (resume func(), err error)
	// DropPersonal destroys the node's personal models and task.state. The node stores no new ones
	// until the returned function is called. DropPersonal may be nil.
	DropPersonal func() (resume func(), err error)
	// TrainerData is true if the node's external trainer may have its own copy of data outside the
	// node's tables. An erasure cannot delete such data.
	TrainerData bool
	FlushLog    func() // writes the predictions that wait for the log; may be nil

	delays atomic.Int32

	mu sync.Mutex // held while rows are being deleted; also guards the `swept` field
	// swept is the time at which the last call to Sweep started, or zero before the first call.
	// Sweep uses it to measure the node's uptime since that call.
	swept time.Time
}

// Show returns the data that the node holds about a row owner.
func (r *Eraser) Show(ctx context.Context, id string) (*store.Owned, error) {
	found, err := r.find(ctx, id, true)
	if err != nil {
		return nil, err
	}
	found.TrainerData = r.TrainerData
	if r.Server != nil {
		r.Server.FindOwner(found)
	}
	return found, nil
}

func (r *Eraser) find(ctx context.Context, id string, values bool) (*store.Owned, error) {
	r.flushLog()
	return r.Tables.FindOwner(ctx, id, values)
}

func (r *Eraser) flushLog() {
	if r.FlushLog != nil {
		r.FlushLog()
	}
}

// Erase destroys the data that the node holds about a row owner, and returns a summary of that
// data. Once the erasure is durably recorded, cancelling ctx does not stop it. If damaged storage
// prevents it from finishing, Erase returns both the summary and an error.
func (r *Eraser) Erase(ctx context.Context, id string) (*store.Owned, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	found, err := r.find(ctx, id, false)
	if err != nil {
		return nil, fmt.Errorf("nothing was erased: %w", err)
	}
	found.TrainerData = r.TrainerData
	// Destroy the personal models even if no rows were found. Otherwise, a change in the node's
	// predictions would reveal whether it had any of the customer's rows.
	resume, err := r.dropDerived(found.Count() > 0 || found.Err() != nil)
	defer resume()
	if err != nil {
		return nil, fmt.Errorf("no row was erased: %w", err)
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
	r.Log.Info("erased a customer's rows", "rows", found.Count())
	return found, nil
}

// eraseLate finishes the erasure of the sessions and records that an import or a post has linked to
// an erased customer. If rows were destroyed, it has the effects of Erase. The caller holds r.mu.
func (r *Eraser) eraseLate(ctx context.Context) error {
	late := r.Tables.FindLate()
	if late == nil {
		return nil
	}
	r.flushLog()
	if late.Destroyed {
		resume, err := r.dropDerived(true)
		defer resume()
		if err != nil {
			return errors.Join(err, r.change(late.Owned, func() error { return nil }))
		}
	}
	return r.change(late.Owned, func() error { return r.Tables.EraseLate(ctx, late) })
}

// followLinks calls eraseLate whenever the tables have work for it, until ctx is cancelled.
func (r *Eraser) followLinks(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.Tables.Linked():
		}
		r.mu.Lock()
		err := r.eraseLate(ctx)
		r.mu.Unlock()
		if err != nil && ctx.Err() == nil {
			r.Log.Error("an erasure failed; the node retries every hour", "error", err)
		}
	}
}

// dropDerived destroys the personal models and, if `state` is true, all else that the node has
// computed from its rows. Call it before destroying rows: after a crash, the node resumes only the
// erasure of rows, so the opposite order could leave derived data behind.
func (r *Eraser) dropDerived(state bool) (resume func(), err error) {
	resumePersonal, err := r.dropPersonal()
	if err != nil || !state || r.DropState == nil {
		return resumePersonal, err
	}
	resumeState, err := r.DropState()
	return func() {
		resumeState()
		resumePersonal()
	}, err
}

// Suspend hides the rows of the customers in `ids` while their erasure orders are pending. Unless
// `keep` is true, the hidden rows of all other customers become visible again. Suspend also deletes
// the cached predictions of the customers in `fresh`, whose orders have just arrived.
func (r *Eraser) Suspend(ctx context.Context, ids, fresh []string, keep bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	suspend := r.Tables.Suspend
	if keep {
		suspend = r.Tables.SuspendAlso
	}
	var failed error
	// Destroy the personal models, because they may have been trained on the rows that are being
	// hidden. Do this even if no erasure order is new: the node may have crashed after an order
	// arrived but before it destroyed the models.
	if len(ids)+len(fresh) > 0 {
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

// change modifies the tables by calling the function `do`. The node continues to serve predictions
// meanwhile. If the `erased` argument identifies a customer, change also deletes that customer's
// cached predictions.
func (r *Eraser) change(erased *store.Owned, do func() error) error {
	if r.Server == nil {
		return do()
	}
	return r.Server.Forget(erased, do)
}

// Sweep hides or destroys the rows whose retention period has passed. It overwrites the Ran field
// of its options with the time that the node has been running since the previous call.
func (r *Eraser) Sweep(ctx context.Context, how store.Sweep) (all []store.Expiry, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	how.Ran, r.swept = now.Sub(cmp.Or(r.swept, now)), now
	before, _ := r.Tables.Expiries()
	if how.Destroy {
		err = r.eraseLate(ctx)
	}
	err = r.change(nil, func() error {
		if how.Destroy {
			err = errors.Join(err, r.Tables.FinishErasures(ctx))
		}
		var failed error
		all, failed = r.Tables.Expire(ctx, how)
		return errors.Join(err, failed)
	})
	r.logExpiries(before, all)
	return all, err
}

// logExpiries logs each table in which expired rows were destroyed. It also logs each table that
// now hides expired rows but did not hide any before.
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

// Expiries returns each table's result from the last check for expired rows (see Sweep). If no
// check has run yet, as on a stopped node, it first runs one that hides expired rows without
// destroying them.
func (r *Eraser) Expiries() []store.Expiry {
	all, ok := r.Tables.Expiries()
	if !ok {
		// The error is ignored because each table's result includes its own error, in Expiry.Why.
		all, _ = r.Sweep(context.Background(), store.Sweep{})
	}
	return all
}

const (
	sweepInterval      = time.Hour
	clockCheckInterval = time.Minute // how often to check whether the clock has jumped
	// maxSweepDelay is the longest time between two checks for expired rows. A check normally waits
	// for the current round to end, because deleting rows makes the node restart its work on that
	// round.
	maxSweepDelay = 6 * time.Hour
)

// Delay postpones the periodic deletion of expired rows until the returned function is called, but
// not beyond maxSweepDelay. Backups call Delay because deleting rows would abort them.
func (r *Eraser) Delay() (done func()) {
	r.delays.Add(1)
	return func() { r.delays.Add(-1) }
}

// Start removes expired rows before it returns, so that nothing uses them. It then keeps removing
// them in the background, every hour and whenever the clock jumps. It also finishes late
// erasures as they arise. To end the background work, cancel ctx or call the returned function.
func (r *Eraser) Start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	// Record when expired rows were last removed, on both the monotonic clock and the node's clock.
	// Comparing the two reveals whether the node's clock has jumped.
	var swept, sweptAtNodeTime time.Time
	sweep := func() {
		swept, sweptAtNodeTime = time.Now(), r.Now().Round(0)
		if _, err := r.Sweep(ctx, store.Sweep{Destroy: true}); err != nil && ctx.Err() == nil {
			r.Log.Error("failed to delete expired or erased rows", "error", err)
		}
	}
	sweep()
	var wg sync.WaitGroup
	wg.Go(func() { r.followLinks(ctx) })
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
