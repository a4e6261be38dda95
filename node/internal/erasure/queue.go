package erasure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/rpc/ownerid"
	"choir.example/internal/sealedfile"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

const (
	// slot is the interval at which the queue erases rows and sends confirmations. An erasure takes
	// only seconds, even for a million rows, so it finishes well within one interval. The timing of
	// a confirmation therefore does not reveal how many rows were erased.
	slot = 5 * time.Minute
	day  = 24 * time.Hour
)

// Config holds the limits that protect a node's rows from mistaken erasure orders.
type Config struct {
	// how long the node waits before it destroys a customer's rows; until then the rows are hidden
	// and you can cancel the erasure order; only uptime counts; 5m to 30d; default: 72h
	Delay time.Duration `yaml:"delay"`
	// maximum number of erasure orders executed per 24 hours of uptime; further orders wait;
	// default: 100
	PerDay int `yaml:"per_day"`
}

// Check returns an error that names the first invalid field.
func (c Config) Check() error {
	if c.Delay != 0 && (c.Delay < slot || c.Delay > 30*day) {
		return setting.Errorf("Erasures", " has a delay of %v; expected 5m to 30d", c.Delay)
	}
	if c.PerDay < 0 {
		return setting.Errorf("Erasures", " has a daily limit of %d; expected at least 1", c.PerDay)
	}
	return nil
}

// rows is the part of Eraser that a Queue uses to hide and erase a customer's rows.
type rows interface {
	Suspend(ctx context.Context, ids, fresh []string, keep bool) error
	Erase(ctx context.Context, id string) (*store.Owned, error)
}

// Queue holds a node's erasure orders. When an order arrives, the queue hides the customer's rows
// immediately. It destroys them after the configured delay, subject to the daily limit, and then
// calls Confirm to sign a confirmation.
//
// Neither the confirmation nor its timing reveals whether the node had any data about the customer.
// The node's uptime is divided into fixed slots. Rows are destroyed at the start of a slot, and the
// confirmation is sent at the start of the next slot.
//
// Set the exported fields, then call Open. A Queue is safe for concurrent use.
type Queue struct {
	Config Config
	Rows   rows
	Log    *slog.Logger
	// Confirm signs a confirmation, to be sent later.
	Confirm func(number uint64, outcome, gaps string, skipped ...string) error
	// Incomplete is true if the node may have lost some erasure orders. Hidden rows could belong to
	// a lost order, so they all stay hidden until Complete is called.
	Incomplete atomic.Bool

	file sealedfile.Mirrored
	wake chan struct{} // signals that an order has arrived; has capacity 1

	hiding sync.Mutex // held while the set of hidden rows is updated

	mu    sync.Mutex // guards the fields below
	state queueState
	// counted is the time at which the node's total uptime (state.Ran) was last updated. It is zero
	// while the node is not running.
	counted time.Time
	// saved is the node's total uptime (state.Ran) as it was last written to disk. A crash can lose
	// up to an hour of uptime, which only delays erasures.
	saved time.Duration
	// fresh is the list of the customers in newly received erasure orders. A customer stays on the
	// list until the cached predictions about that customer have been deleted.
	fresh []string
	// stale is true if the pending erasure orders have changed since the set of hidden rows was
	// last updated.
	stale bool
}

// Open loads the orders that the node has saved in dir.
func (q *Queue) Open(dir string, box *seal.Box) error {
	q.Config = Config{cmp.Or(q.Config.Delay, 3*day), cmp.Or(q.Config.PerDay, 100)}
	q.file, q.wake = sealedfile.MirroredIn(dir, ordersFile, box), make(chan struct{}, 1)
	return q.state.load(q.file)
}

// Has reports whether the queue holds the order with the given number. An order stays in the queue
// at least until it is confirmed.
func (q *Queue) Has(number uint64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.state.find(number) != nil
}

// Complete is called once the node has recovered all lost erasure orders. It clears Incomplete,
// hides the rows of the pending orders, and makes the other suspended rows visible again.
func (q *Queue) Complete(ctx context.Context) {
	q.hiding.Lock()
	q.Incomplete.Store(false)
	q.mu.Lock()
	q.stale = true
	q.mu.Unlock()
	q.hiding.Unlock()
	q.logError(ctx, q.hide(ctx))
}

// now returns the node's accumulated uptime. q.mu must be held.
func (q *Queue) now() time.Duration {
	now := time.Now()
	if !q.counted.IsZero() {
		q.state.Ran, q.counted = q.state.Ran+now.Sub(q.counted), now
	}
	return q.state.Ran
}

// change calls edit on a copy of the state, saves the copy, and then makes it the current state.
func (q *Queue) change(edit func(b *queueState) error) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	next := queueState{q.now(), slices.Clone(q.state.Entries), slices.Clip(q.state.Answers)}
	if err := edit(&next); err != nil {
		return err
	}
	next.Entries = slices.DeleteFunc(next.Entries,
		func(e entry) bool { return !e.isPending() && e.Outcome == "" && !e.countsTowardLimit(next.Ran) })
	recent := next.Ran < q.saved+time.Hour && !q.counted.IsZero()
	same := func(a, b entry) bool { return reflect.DeepEqual(a, b) }
	if slices.EqualFunc(next.Entries, q.state.Entries, same) && (recent || len(next.Entries) == 0) {
		return nil
	}
	if err := next.save(q.file); err != nil {
		return err
	}
	q.state, q.saved = next, next.Ran
	return nil
}

// Enqueue adds a verified erasure order to the queue. It reads no rows, so the timing of the node's
// next call to a coordinator does not depend on the node's data.
func (q *Queue) Enqueue(
	_ context.Context, o *audit.Order, secret []byte,
) (outcome string, _ error) {
	id, unreadable := ownerid.Unpack(secret)
	err := q.change(func(b *queueState) error {
		i := slices.IndexFunc(b.Answers, func(a signedOutcome) bool { return a.Number == o.Number })
		switch e := b.find(o.Number); {
		case i >= 0:
			return q.Confirm(o.Number, b.Answers[i].Outcome, b.Answers[i].Gaps, b.Answers[i].Skipped...)
		// An older version of choir finished this order and did not store the outcome. Report the
		// outcome as lost.
		case e != nil && !e.isPending() && e.Outcome == "":
			outcome = audit.OutcomeLost
		case e != nil:
		case unreadable != nil:
			q.Log.Warn("cannot read an erasure order; the privacy officer must issue it again",
				"order", o.Number,
				"error", unreadable)
			outcome = audit.OutcomeLost
		default:
			b.Entries = append(b.Entries, entry{Number: o.Number, By: o.By, Reason: o.Reason,
				TimeMS: o.TimeMS, Owner: id, Arrived: b.Ran})
			q.fresh, q.stale = append(q.fresh, id), true
			q.Log.Warn("a privacy officer has ordered an erasure; run choir node erasures to view or "+
				"cancel it",
				"order", o.Number, "officer", o.By, "delay", q.Config.Delay)
		}
		return nil
	})
	select {
	case q.wake <- struct{}{}:
	default: // a signal is already pending
	}
	return outcome, err
}

// Start hides the rows of pending orders. It then processes the queue in the background until ctx
// is done or stop is called.
func (q *Queue) Start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	q.mu.Lock()
	q.counted, q.stale = time.Now(), true
	q.mu.Unlock()
	q.logError(ctx, q.hide(ctx))
	var wg sync.WaitGroup
	wg.Go(func() { q.run(ctx) })
	return func() {
		cancel()
		wg.Wait()
		q.logError(context.Background(), q.change(func(*queueState) error {
			q.counted = time.Time{}
			return nil
		}))
	}
}

func (q *Queue) run(ctx context.Context) {
	for {
		q.mu.Lock()
		next := time.After(slot - q.now()%slot)
		q.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
			q.logError(ctx, q.hide(ctx))
		case <-next:
			q.logError(ctx, errors.Join(q.confirm(false), q.destroy(ctx, false), q.hide(ctx)))
		}
	}
}

func (q *Queue) logError(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		q.Log.Error("failed to process erasure orders; the node will retry", "error", err)
	}
}

// hide hides the rows of customers with a pending erasure order, and makes the rows of other
// customers visible again. If orders may have been lost (see Incomplete), it makes no rows visible.
func (q *Queue) hide(ctx context.Context) error {
	q.hiding.Lock()
	defer q.hiding.Unlock()
	q.mu.Lock()
	var ids []string
	for _, e := range q.state.Entries {
		if e.isPending() {
			ids = append(ids, e.Owner)
		}
	}
	fresh, stale := q.fresh, q.stale
	q.fresh, q.stale = nil, false
	q.mu.Unlock()
	if !stale {
		return nil
	}
	err := q.Rows.Suspend(ctx, ids, fresh, q.Incomplete.Load())
	q.mu.Lock()
	defer q.mu.Unlock()
	// If the rows could not be hidden, put their customers back in the list q.fresh. The next
	// attempt will then delete those customers' cached predictions.
	if err != nil {
		q.fresh, q.stale = append(q.fresh, fresh...), true
	}
	return err
}

// confirm signs a confirmation for each executed or cancelled erasure order whose confirmation
// time has come. If the all argument is true, it ignores that time.
func (q *Queue) confirm(all bool) (failed error) {
	err := q.change(func(b *queueState) error {
		for i := range b.Entries {
			if e := &b.Entries[i]; e.Outcome != "" && !e.awaitsWipe && (all || e.Answer <= b.Ran) {
				if err := q.Confirm(e.Number, e.Outcome, e.Gaps, e.Skipped...); err != nil {
					failed = cmp.Or(failed, err)
				} else {
					b.Answers = append(b.Answers, signedOutcome{e.Number, e.Outcome, e.Gaps, e.Skipped})
					e.Outcome = ""
				}
			}
		}
		return nil
	})
	return errors.Join(failed, err)
}

// destroy executes the orders that are due. If the all argument is true, it executes every pending
// order.
func (q *Queue) destroy(ctx context.Context, all bool) error {
	var due []entry
	failed := q.change(func(b *queueState) error {
		at := b.schedule(q.Config, b.Ran)
		for i := range b.Entries {
			if e := &b.Entries[i]; e.isPending() && (all || at[e.Number] <= b.Ran) {
				e.Begun = cmp.Or(e.Begun, max(b.Ran-b.Ran%slot, 1))
				due = append(due, *e)
			}
		}
		return nil
	})
	if failed != nil {
		return failed
	}
	for _, e := range due {
		found, err := q.Rows.Erase(ctx, e.Owner)
		failed = errors.Join(failed, err, q.change(func(b *queueState) error {
			b.find(e.Number).finish(found, err, b.Ran)
			q.stale = true
			return nil
		}))
	}
	return failed
}

// finish records the result of an erasure. The recorded outcome does not reveal whether the node
// had any of the customer's rows. If damaged storage left the erasure unfinished, the outcome is
// "partial", and the store continues the erasure on its own.
func (e *entry) finish(found *store.Owned, err error, now time.Duration) {
	if found == nil {
		e.failure = err.Error()
		return
	}
	e.Owner, e.Outcome, e.Answer = "", audit.OutcomeDone, now-now%slot+slot
	e.Gaps, e.Skipped = audit.NoGaps, found.Skipped
	if gaps := found.Gaps(); len(gaps) > 0 {
		e.Outcome, e.Gaps = audit.OutcomePartial, strings.Join(gaps, ",")
	}
}

// Finish executes all pending erasure orders immediately. It is used when a node leaves its
// federation without deleting all of its data.
func (q *Queue) Finish(ctx context.Context) error { return q.destroy(ctx, true) }

// Cancel cancels pending orders, and makes their rows visible again. It is atomic: if any order
// cannot be cancelled, none is.
func (q *Queue) Cancel(ctx context.Context, numbers []uint64) error {
	err := q.change(func(b *queueState) error {
		for _, number := range slices.Compact(slices.Sorted(slices.Values(numbers))) {
			e := b.find(number)
			switch {
			case e != nil && e.Begun > 0:
				return fmt.Errorf("erasure order %d has already started to destroy rows and cannot be "+
					"cancelled; to get the rows back, run choir data lift --earlier and import them again", number)
			case e == nil || !e.isPending():
				return fmt.Errorf("erasure order %d is not pending on this node; run choir node erasures to "+
					"list the pending orders", number)
			}
			e.Owner, e.Outcome, q.stale = "", audit.OutcomeCancelled, true
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("nothing was cancelled: %w", err)
	}
	return errors.Join(q.hide(context.WithoutCancel(ctx)), q.confirm(false))
}

// Pending describes an erasure order whose rows have not been destroyed yet.
type Pending struct {
	Order   uint64    `json:"order"` // the order's number
	Officer string    `json:"officer"`
	Time    time.Time `json:"time"` // when the order was issued, by the officer's clock
	Reason  string    `json:"reason,omitempty"`
	Owner   string    `json:"owner,omitempty"` // the customer's id; empty in status reports
	// SecondsLeft is how long the node must still run before it destroys the rows. Time during
	// which the node is stopped does not count.
	SecondsLeft int64  `json:"seconds_left"`
	OverLimit   bool   `json:"over_limit,omitempty"` // the daily limit delays the order further
	Begun       bool   `json:"begun,omitempty"`      // the order can no longer be cancelled
	Failure     string `json:"failure,omitempty"`    // why the rows could not be destroyed
}

// timeLeft returns how long the node must still run before it executes the order. Orders are
// executed only at fixed intervals (see slot), so the due time is rounded up to the next interval.
func (e entry) timeLeft(due, now time.Duration) time.Duration {
	if e.Begun > 0 {
		return 0
	}
	return (due+slot-1)/slot*slot - now
}

// Pending returns the pending orders, oldest first. It includes the customers' ids only if withIDs
// is true.
func (q *Queue) Pending(withIDs bool) []Pending {
	q.mu.Lock()
	defer q.mu.Unlock()
	all, now := []Pending{}, q.now()
	at := q.state.schedule(q.Config, now)
	for _, e := range q.state.Entries {
		if !e.isPending() {
			continue
		}
		p := Pending{Order: e.Number, Officer: e.By, Time: time.UnixMilli(e.TimeMS).UTC(),
			Reason: e.Reason, SecondsLeft: int64(e.timeLeft(at[e.Number], now) / time.Second),
			OverLimit: at[e.Number] > max(now, e.Arrived+q.Config.Delay), Failure: e.failure,
			Begun: e.Begun > 0}
		if withIDs {
			p.Owner = e.Owner
		}
		all = append(all, p)
	}
	return all
}
