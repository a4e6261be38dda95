package erasure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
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
	// slot is far longer than an erasure takes, which is seconds for a million rows.
	slot = 5 * time.Minute
	day  = 24 * time.Hour
)

// Config is the owner's protection against wrong orders.
type Config struct {
	// running time for which an ordered erasure only hides the rows, so that you can cancel it; 5m to
	// 30d; default: 72h
	Delay time.Duration `yaml:"delay"`
	// most ordered erasures that destroy rows in 24 hours of running; others wait; default: 100
	PerDay int `yaml:"per_day"`
}

// Check names the first invalid field.
func (c Config) Check() error {
	if c.Delay != 0 && (c.Delay < slot || c.Delay > 30*day) {
		return setting.Errorf("Erasures", " has the delay %v, want 5m to 30d", c.Delay)
	}
	if c.PerDay < 0 {
		return setting.Errorf("Erasures", " has the daily limit %d, want at least 1", c.PerDay)
	}
	return nil
}

// rows is what holds a customer's rows. See Eraser.
type rows interface {
	Suspend(ctx context.Context, ids, fresh []string, keep bool) error
	Erase(ctx context.Context, id string) (*store.Owned, error)
}

// Queue keeps a node's erasure orders. It hides the customer's rows at once. It destroys them after
// the delay and within the owner's daily limit, and then has the answer signed.
//
// Neither the answer nor its time tells whether the node held anything. Rows are destroyed at the
// start of a slot of running time, and the answer waits for the start of the next one.
//
// Fill in the exported fields, then call Open. It is safe for concurrent use.
type Queue struct {
	Config  Config
	Rows    rows
	Log     *slog.Logger
	Confirm func(number uint64, outcome, gaps string) error // signs an answer, and sends it later
	// Incomplete says that orders may have been lost. Until Complete, all hidden rows stay hidden.
	Incomplete atomic.Bool

	file sealedfile.Mirrored
	wake chan struct{} // buffers one signal

	hiding sync.Mutex // held while the tables are told whom to hide

	mu      sync.Mutex // guards the fields below
	state   queueState
	counted time.Time     // up to when state.Ran counts; zero while the node does not run
	saved   time.Duration // state.Ran on the disk; a crash loses up to an hour, which only delays
	fresh   []string      // owners whose predictions may still be remembered
	stale   bool          // the tables do not hide exactly the waiting owners
}

// Open reads the orders that the node has taken before.
func (q *Queue) Open(dir string, box *seal.Box) error {
	q.Config = Config{cmp.Or(q.Config.Delay, 3*day), cmp.Or(q.Config.PerDay, 100)}
	q.file, q.wake = sealedfile.MirroredIn(dir, ordersFile, box), make(chan struct{}, 1)
	return q.state.load(q.file)
}

// Has reports whether the queue has an order that it has taken and not answered.
func (q *Queue) Has(number uint64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.state.find(number) != nil
}

// Complete says that the queue has all its orders again, and hides their rows.
func (q *Queue) Complete(ctx context.Context) {
	q.hiding.Lock()
	q.Incomplete.Store(false)
	q.mu.Lock()
	q.stale = true
	q.mu.Unlock()
	q.hiding.Unlock()
	q.logError(ctx, q.hide(ctx))
}

// now returns the running time. q.mu must be held.
func (q *Queue) now() time.Duration {
	now := time.Now()
	if !q.counted.IsZero() {
		q.state.Ran, q.counted = q.state.Ran+now.Sub(q.counted), now
	}
	return q.state.Ran
}

// change edits a copy of the state, saves it and then uses it.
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
	if slices.Equal(next.Entries, q.state.Entries) && (recent || len(next.Entries) == 0) {
		return nil
	}
	if err := next.save(q.file); err != nil {
		return err
	}
	q.state, q.saved = next, next.Ran
	return nil
}

// Enqueue is the handler of verified erasure orders. It reads no row, so that the node's next call
// to a coordinator comes at the same time whatever it holds.
func (q *Queue) Enqueue(
	_ context.Context, o *audit.Order, secret []byte,
) (outcome string, _ error) {
	id, unreadable := ownerid.Unpack(secret)
	err := q.change(func(b *queueState) error {
		i := slices.IndexFunc(b.Answers, func(a signedOutcome) bool { return a.Number == o.Number })
		switch e := b.find(o.Number); {
		case i >= 0:
			return q.Confirm(o.Number, b.Answers[i].Outcome, b.Answers[i].Gaps)
		case e != nil && !e.isPending() && e.Outcome == "": // an older program has answered it
			outcome = audit.OutcomeLost
		case e != nil:
		case unreadable != nil:
			q.Log.Warn("an erasure cannot be done; the officer must order it again", "order", o.Number,
				"error", unreadable)
			outcome = audit.OutcomeLost
		default:
			b.Entries = append(b.Entries, entry{Number: o.Number, By: o.By, Reason: o.Reason,
				TimeMS: o.TimeMS, Owner: id, Arrived: b.Ran})
			q.fresh, q.stale = append(q.fresh, id), true
			q.Log.Warn("an officer has ordered an erasure; choir node erasures shows or cancels it",
				"order", o.Number, "officer", o.By, "delay", q.Config.Delay)
		}
		return nil
	})
	select {
	case q.wake <- struct{}{}:
	default: // an earlier signal is still unread
	}
	return outcome, err
}

// Start hides the rows of waiting orders. It then works until ctx ends or the returned function is
// called.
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
			q.logError(ctx, errors.Join(q.confirmDue(), q.destroy(ctx, false), q.hide(ctx)))
		}
	}
}

func (q *Queue) logError(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		q.Log.Error("ordered erasures are held up; the node tries again", "error", err)
	}
}

// hide makes the tables hide the rows of exactly the waiting orders. While the queue is incomplete,
// other hidden rows stay so.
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
	if err != nil { // the next try forgets their predictions
		q.fresh, q.stale = append(q.fresh, fresh...), true
	}
	return err
}

// confirmDue has the outcomes signed whose time has come.
func (q *Queue) confirmDue() (failed error) {
	err := q.change(func(b *queueState) error {
		for i := range b.Entries {
			if e := &b.Entries[i]; e.Outcome != "" && e.Answer <= b.Ran {
				if err := q.Confirm(e.Number, e.Outcome, e.Gaps); err != nil {
					failed = cmp.Or(failed, err)
				} else {
					b.Answers = append(b.Answers, signedOutcome{e.Number, e.Outcome, e.Gaps})
					e.Outcome = ""
				}
			}
		}
		return nil
	})
	return errors.Join(failed, err)
}

// destroy carries out the orders that are due, or all.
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

// finish notes the result of an erasure. The answer does not depend on the customer. One that is
// unfinished because of damage is partial, and the tables go on with it by themselves.
func (e *entry) finish(found *store.Owned, err error, now time.Duration) {
	if found == nil {
		e.failure = err.Error()
		return
	}
	e.Owner, e.Outcome, e.Answer = "", audit.OutcomeDone, now-now%slot+slot
	e.Gaps = audit.NoGaps
	if gaps := found.Gaps(); len(gaps) > 0 {
		e.Outcome, e.Gaps = audit.OutcomePartial, strings.Join(gaps, ",")
	}
}

// Finish carries out all waiting orders now, for a node that leaves and keeps its other rows.
func (q *Queue) Finish(ctx context.Context) error { return q.destroy(ctx, true) }

// Cancel refuses waiting orders, all or none of them. Their rows come back into use.
func (q *Queue) Cancel(ctx context.Context, numbers []uint64) error {
	err := q.change(func(b *queueState) error {
		for _, number := range slices.Compact(slices.Sorted(slices.Values(numbers))) {
			e := b.find(number)
			switch {
			case e != nil && e.Begun > 0:
				return fmt.Errorf("order %d has begun to destroy rows; to undo it, use choir data "+
					"lift --earlier and import them again", number)
			case e == nil || !e.isPending():
				return fmt.Errorf("no erasure order %d waits here; choir node erasures lists them", number)
			}
			e.Owner, e.Outcome, q.stale = "", audit.OutcomeCancelled, true
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("nothing was cancelled: %w", err)
	}
	return errors.Join(q.hide(context.WithoutCancel(ctx)), q.confirmDue())
}

// Pending is an erasure that an officer has ordered, and whose rows are not destroyed yet.
type Pending struct {
	Order   uint64    `json:"order"` // its number
	Officer string    `json:"officer"`
	Time    time.Time `json:"time"` // of the order, by the officer's clock
	Reason  string    `json:"reason,omitempty"`
	Owner   string    `json:"owner,omitempty"` // the customer's id; empty in a status
	// running time until the rows are destroyed
	SecondsLeft int64  `json:"seconds_left"`
	OverLimit   bool   `json:"over_limit,omitempty"` // it waits longer, for the daily limit
	Begun       bool   `json:"begun,omitempty"`      // it can no longer be cancelled
	Failure     string `json:"failure,omitempty"`    // why the rows could not be destroyed
}

// timeLeft returns the running time until the first slot in which an order is due.
func (e entry) timeLeft(due, now time.Duration) time.Duration {
	if e.Begun > 0 {
		return 0
	}
	return (due+slot-1)/slot*slot - now
}

// Pending returns the waiting orders, oldest first. Only withIDs they name their customers.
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
