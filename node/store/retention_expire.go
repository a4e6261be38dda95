package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/sealedfile"
	"choir.example/node/store/internal/forget"
)

// Sweep says what Expire may do. The zero value only hides rows and shows them again.
type Sweep struct {
	Ran     time.Duration // how long the node has run since the last sweep
	Destroy bool          // destroy the rows whose expiry is confirmed
	Confirm bool          // the owner confirms the time and Keep: destroy all expired rows
}

// Expiry is the result of a sweep for a table whose rows expire.
type Expiry struct {
	Table  string    `json:"table"`
	Before time.Time `json:"before"` // older rows have expired
	Rows   int       `json:"rows"`   // that have not
	Hidden int       `json:"hidden"` // expired rows that are not destroyed yet, and not used
	// why they are not, and what to do
	Why       string `json:"why,omitempty"`
	Destroyed int    `json:"destroyed"`

	store    *Store
	revision uint64 // of the store when its rows were counted
	oldest   int64  // time of its oldest row
}

// Expiries returns the result of the last sweep. ok is false before the first.
func (t *Tables) Expiries() (all []Expiry, ok bool) {
	if last := t.forgetting.swept.Load(); last != nil {
		return slices.Clone(*last), true
	}
	return nil, false
}

// Expire hides the rows that are older than Keep allows, and shows those again that are not. It
// destroys hidden rows, with their keys, as far as the sweep allows. It goes on after a table has
// failed. docs/how-to/retention.md says what needs confirmation.
func (t *Tables) Expire(ctx context.Context, how Sweep) ([]Expiry, error) {
	f := t.forgetting
	f.sweeping.Lock()
	defer f.sweeping.Unlock()
	m := f.moment(how.Ran)
	if how.Confirm && m.keep.shortest() > 0 {
		m.clock = m.clock.Confirm(m.Node)
	}
	last, _ := t.Expiries()
	state, all := &expiryState{m.clock, map[string]forget.Hold{}}, []Expiry{}
	tables, _ := t.All() // List names those that are damaged
	var failed error
	for _, s := range tables {
		name := s.Schema().Name
		e := &expiring{moment: m, how: how, Expiry: Expiry{Table: name, store: s},
			hold: f.expiry.Load().Holds[name], stray: t.strayKeep(m.keep, name)}
		if err := e.run(ctx, last); err != nil {
			failed = errors.Join(failed, fmt.Errorf("expire rows of table %s: %w", name, err))
			e.Why, e.revision, e.oldest = err.Error(), 0, forget.Never
		}
		if e.hold != (forget.Hold{}) {
			state.Holds[name] = e.hold
		}
		if m.keep.of(name) > 0 {
			all = append(all, e.Expiry)
		}
	}
	f.swept.Store(&all)
	return slices.Clone(all), errors.Join(failed, f.saveExpiry(state))
}

// strayKeep returns a name in Keep.Tables that no table has, if it may be a misspelling that was
// meant to keep this table's rows for longer.
func (t *Tables) strayKeep(k *Keep, table string) string {
	if _, own := k.Tables[table]; own {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(k.Tables)) {
		if keep := k.Tables[name]; t.named(name) == nil && (keep == 0 || keep > k.All) {
			return name
		}
	}
	return ""
}

// expiring is the sweep of one table.
type expiring struct {
	Expiry
	moment
	how   Sweep
	hold  forget.Hold
	stray string

	due   int  // rows that have expired by the confirmed time
	wrong bool // whether a row is hidden and should not be, or the reverse
}

func (e *expiring) run(ctx context.Context, last []Expiry) error {
	hide, destroy := e.cutoffs(e.Table)
	if hide != forget.Never {
		e.Before = time.Unix(hide, 0).UTC()
	}
	for _, was := range last {
		if was.store == e.store && was.revision == e.store.Revision() && was.Hidden == 0 &&
			was.oldest >= hide {
			e.Rows, e.revision, e.oldest = was.Rows, was.revision, was.oldest
			return nil
		}
	}
	unread := e.store.sift(ctx, e.count)
	if upTo := e.release(destroy); upTo != forget.Never && ctx.Err() == nil {
		unread = e.store.sift(ctx, func(v *sieve) (err error) {
			v.erases = false
			e.Destroyed, err = v.destroyAll(e.older(v, upTo))
			return err
		})
		e.Hidden -= e.Destroyed
	}
	if e.wrong {
		unread = cmp.Or(unread, e.store.sift(ctx, func(v *sieve) error {
			v.erases = false
			return v.hideOnly(hiddenExpired, e.older(v, hide))
		}))
	}
	if e.Hidden > 0 {
		e.Why = e.why()
	}
	return unread
}

// born returns a function for the time from which a row's age counts.
func (e *expiring) born(v *sieve) func(schemas.Row, *Meta) int64 {
	times, since := forget.TimesOf(v.schema), cmp.Or(e.clock.Since, e.Node)
	return func(row schemas.Row, m *Meta) int64 { return times.Born(row, m.Arrived, since) }
}

func (e *expiring) older(v *sieve, cutoff int64) choice {
	born := e.born(v)
	return func(row schemas.Row, m *Meta) bool { return born(row, m) < cutoff }
}

// count finds out what there is to do.
func (e *expiring) count(v *sieve) error {
	hide, destroy := e.cutoffs(e.Table)
	if hide == forget.Never && !slices.ContainsFunc(v.blocks(), (*block).hasHidden) {
		return nil
	}
	born := e.born(v)
	e.revision, e.oldest = e.store.Revision(), e.Node
	return v.scan(func(_ *block, row schemas.Row, m *Meta) {
		at := born(row, m)
		e.oldest, e.wrong = min(e.oldest, at), e.wrong || at < hide != (m.Hidden&hiddenExpired != 0)
		if at >= hide {
			e.Rows++
		} else {
			e.Hidden++
			if at < destroy {
				e.due++
			}
		}
	})
}

// release updates the hold, and returns the time before which rows are destroyed now.
func (e *expiring) release(cutoff int64) int64 {
	if e.due == 0 || e.how.Confirm {
		e.hold = (forget.Hold{})
		if e.due == 0 {
			return forget.Never
		}
		return cutoff
	}
	if e.hold != (forget.Hold{}) {
		e.hold.Waited += e.Ran
	}
	next, upTo := e.hold.Release(cutoff, 2*e.due > e.Rows+e.Hidden || e.stray != "")
	if upTo != forget.Never && !e.how.Destroy {
		return forget.Never
	}
	e.hold = next
	return upTo
}

// why explains hidden rows.
func (e *expiring) why() string {
	const cure = "; if keep and the clock are right, choir data expire --yes destroys the rows " +
		"now; otherwise correct them, and the rows come back"
	wait := fmt.Sprintf("the node waits for %d more hours of running time",
		max(forget.HoldTime-e.hold.Waited+3599, 0)/3600)
	now := time.Unix(e.Node, 0).UTC().Format(time.RFC3339)
	switch held := e.hold != (forget.Hold{}); {
	case e.Hidden > e.due-e.Destroyed && !e.Shared():
		return "this machine's clock does not confirm the node's time, " + now + cure
	case e.Hidden > e.due-e.Destroyed:
		return fmt.Sprintf("the clock jumped to %s, or the node was off; running time confirms "+
			"only %s%s", now, time.Unix(e.clock.Confirmed, 0).UTC().Format(time.RFC3339), cure)
	case held && e.stray != "":
		return fmt.Sprintf("keep_tables names %q, which is no table, so %s%s", e.stray, wait, cure)
	case held:
		return "most of the table would go, so " + wait + cure
	}
	return "the running node destroys them at its next sweep; choir data expire --yes does so now"
}

// mendExpiry replaces a lost confirmed time by that of the oldest import. Starting anew would
// confirm the machine's clock, even if it has just jumped.
func (t *Tables) mendExpiry() {
	f := t.forgetting
	if !f.lostExpiry {
		return
	}
	var oldest forget.Clock
	tables, _ := t.All() // the others have no rows to destroy now
	for _, s := range tables {
		for _, i := range s.List() {
			at := forget.Clock{}.Confirm(i.Time.Unix())
			if at.Since != 0 && (oldest.Since == 0 || at.Since < oldest.Since) {
				oldest = at
			}
		}
	}
	if f.saveExpiry(&expiryState{Clock: oldest}) == nil { // otherwise the next sweep saves it
		sealedfile.RecordRepair(f.dir, expiryFileName, "set back to the oldest import; expired rows stay hidden "+
			"until running time or choir data expire --yes confirms the clock")
	}
}
