package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
)

// Sweep holds the options of Expire. With the zero value, Expire only hides and unhides rows.
type Sweep struct {
	Ran time.Duration // how long the node has run since the last call to Expire
	// Destroy allows expired rows to be destroyed. A row is destroyed only if it is also expired
	// according to the node's last confirmed time (see forget.Clock).
	Destroy bool
	// Confirm is true if the node owner has confirmed that the clock and the retention periods are
	// correct. All expired rows are then destroyed immediately.
	Confirm bool
}

// Expiry is the result of Expire for one table with a retention period.
type Expiry struct {
	Table string `json:"table"`
	// Before is the time before which rows have expired. It is zero if only guests' events expire.
	Before time.Time `json:"before,omitzero"`
	// GuestsBefore is the arrival time before which guests' events have expired, and GuestSeconds is
	// their retention period. Both are zero unless the table is an event log with such a period.
	GuestsBefore time.Time `json:"guests_before,omitzero"`
	GuestSeconds int64     `json:"guest_seconds,omitempty"`

	Rows   int `json:"rows"`   // rows that have not expired
	Hidden int `json:"hidden"` // expired rows that are out of use but not destroyed yet
	// Why is a message that says what delays the destruction of expired rows, and what to do.
	Why       string `json:"why,omitempty"`
	Destroyed int    `json:"destroyed"`

	source   *table.Table
	revision uint64 // the table's revision when its rows were counted
	oldest   int64  // time of the table's oldest row
}

// Expire hides, unhides and destroys rows according to their age. If one table fails, it continues
// with the other tables. Calls must not overlap. If it may destroy rows, it also frees the places
// of removed items, even in a table without a retention period.
//
// `last` is the result of the previous call, and lets Expire skip unchanged tables. `exists`
// reports whether the node has a table with the given name.
func (n Node) Expire(
	ctx context.Context, how Sweep, last []Expiry, exists func(name string) bool,
) ([]Expiry, error) {
	// A table that cannot be opened may be an event log, so the clock must keep running for it.
	m := n.Policy.Moment(how.Ran, slices.ContainsFunc(n.Tables,
		func(t NamedTable) bool { return t.Table == nil || t.Table.Schema().Problem() == schemas.Events }))
	if how.Confirm {
		m.Confirm()
	}
	state, all := &table.ExpiryState{Clock: m.Clock, Holds: map[string]forget.Hold{}}, []Expiry{}
	tables, _ := n.open() // tables that failed to open are reported elsewhere
	var failed error
	for _, t := range tables {
		name := t.Schema().Name
		e := &tableSweep{Moment: m, how: how, Expiry: Expiry{Table: name, source: t},
			hold: n.Policy.Hold(name)}
		if e.keep, e.GuestSeconds = m.Periods(t.Schema()); e.keep > 0 {
			e.unknownTable = unknownKeepTable(m.Keep, name, exists)
		}
		if err := cmp.Or(e.run(ctx, last), e.expirePredictions(ctx)); err != nil {
			failed = errors.Join(failed, fmt.Errorf("expire rows of table %s: %w", name, err))
			e.Why, e.revision, e.oldest = err.Error(), 0, forget.Never
		}
		if how.Destroy || how.Confirm {
			if err := t.ReclaimItems(ctx); err != nil {
				failed = errors.Join(failed, fmt.Errorf("renumber the items of %s: %w", name, err))
			}
		}
		if e.hold != (forget.Hold{}) {
			state.Holds[name] = e.hold
		}
		if e.period() > 0 {
			all = append(all, e.Expiry)
		}
	}
	return all, errors.Join(failed, n.Policy.SaveExpiry(state))
}

// unknownKeepTable looks for a misspelt table name in the retention settings (Keep.Tables). It
// returns a configured name that matches no table and whose retention period is longer than the
// default. It returns "" if there is no such name. It also returns "" if the table being checked
// (`of`) has its own retention setting.
func unknownKeepTable(k *table.Keep, of string, exists func(string) bool) string {
	if _, own := k.Tables[of]; own {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(k.Tables)) {
		if keep := k.Tables[name]; !exists(name) && (keep == 0 || keep > k.All) {
			return name
		}
	}
	return ""
}

// tableSweep holds the state of Expire for one table.
type tableSweep struct {
	Expiry
	table.Moment
	how          Sweep
	keep         int64 // the table's own retention period in seconds; 0 means forever
	hold         forget.Hold
	unknownTable string

	// `due` is the number of expired rows that may be destroyed. These rows are expired according
	// to both the node's clock and its last confirmed time (see forget.Clock).
	due int
	// misHidden is true if some row's "expired" flag is out of date and must be set or cleared.
	misHidden bool
}

// period returns the retention period against which the results of rowTime are compared.
func (e *tableSweep) period() int64 { return cmp.Or(e.keep, e.GuestSeconds) }

func (e *tableSweep) run(ctx context.Context, last []Expiry) error {
	hide, destroy := e.Cutoffs(e.period())
	if e.keep > 0 {
		e.Before = time.Unix(hide, 0).UTC()
	}
	if e.GuestSeconds > 0 {
		e.GuestsBefore = time.Unix(e.Node-e.GuestSeconds, 0).UTC()
	}
	for _, was := range last {
		st := e.source.State()
		// If rows expire only by their arrival, new ones cannot be older than the last scan's oldest.
		// A busy event log is then not scanned every hour, which would delay its posts.
		byArrival := e.keep == 0 && e.GuestSeconds > 0 && was.Before.IsZero() &&
			was.GuestSeconds == e.GuestSeconds
		if was.source == e.source && (was.revision == st.Revision || byArrival) && was.Hidden == 0 &&
			was.oldest >= hide {
			e.Rows, e.revision, e.oldest = was.Rows, was.revision, was.oldest
			if byArrival {
				e.Rows = int(st.Len())
			}
			return nil
		}
	}
	unread := e.source.Pass(ctx, e.count)
	if upTo := e.release(destroy); upTo != forget.Never && ctx.Err() == nil {
		unread = e.source.Pass(ctx, func(pass *table.RowPass) (err error) {
			pass.SetErasure(false)
			e.Destroyed, err = pass.DestroyRows(e.older(pass, upTo))
			return err
		})
		e.Hidden -= e.Destroyed
	}
	if e.misHidden {
		unread = cmp.Or(unread, e.source.Pass(ctx, func(pass *table.RowPass) error {
			pass.SetErasure(false)
			return pass.HideOnly(table.HiddenExpired, e.older(pass, hide))
		}))
	}
	if e.Hidden > 0 {
		e.Why = e.why()
	}
	return unread
}

// expirePredictions removes old logged predictions, which may have no row. It waits while the
// destruction of rows is postponed.
func (e *tableSweep) expirePredictions(ctx context.Context) error {
	if !e.how.Destroy && !e.how.Confirm || e.hold != (forget.Hold{}) ||
		len(e.source.State().ValueNames(predictionlog.ChunkPrefix)) == 0 {
		return nil
	}
	return e.source.Pass(ctx, func(pass *table.RowPass) error {
		if _, cutoff := e.Cutoffs(e.keep); cutoff != forget.Never {
			return pass.ExpirePredictions(e.older(pass, cutoff), min(e.Node, e.Clock.Confirmed), true)
		}
		return pass.ExpirePredictions(nil, min(e.Node, e.Machine), e.how.Confirm)
	})
}

// rowTime returns a function that gives the time from which a row's age is measured.
//
// A guest's event has a second period, which starts at its arrival. Its arrival time is shifted by
// the difference between that period and e.period(), so that one cutoff serves both.
func (e *tableSweep) rowTime(pass *table.RowPass) func(schemas.Row, *engine.Meta) int64 {
	times, since := forget.TimesOf(pass.Schema()), cmp.Or(e.Clock.Since, e.Node)
	visitors := forget.VisitorsOf(pass.Schema())
	return func(row schemas.Row, m *engine.Meta) int64 {
		born := int64(math.MaxInt64)
		if e.keep > 0 {
			born = times.Born(row, m.Arrived, since)
		}
		if e.GuestSeconds > 0 && visitors.Guest(row) {
			born = min(born, forget.Arrival(m.Arrived, since)+e.GuestSeconds-e.period())
		}
		return born
	}
}

func (e *tableSweep) older(pass *table.RowPass, cutoff int64) table.Predicate {
	born := e.rowTime(pass)
	return func(row schemas.Row, m *engine.Meta) bool { return born(row, m) < cutoff }
}

// count scans the table and counts its expired and unexpired rows. It also counts how many of the
// expired rows may be destroyed now.
func (e *tableSweep) count(pass *table.RowPass) error {
	hide, destroy := e.Cutoffs(e.period())
	if hide == forget.Never && !slices.ContainsFunc(pass.Blocks(), (*engine.Block).HasHidden) {
		return nil
	}
	born := e.rowTime(pass)
	e.revision, e.oldest = e.source.State().Revision, e.Node
	return pass.Scan(func(_ *engine.Block, row schemas.Row, m *engine.Meta) {
		at := born(row, m)
		e.oldest = min(e.oldest, at)
		e.misHidden = e.misHidden || at < hide != (m.Hidden&table.HiddenExpired != 0)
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

// release decides which expired rows to destroy now. It returns a cutoff time for the rows to
// destroy, or forget.Never to destroy none.
//
// A deletion may look like a mistake, for example because it would remove most of the table. Such a
// deletion is postponed, and the delay is recorded in e.hold.
func (e *tableSweep) release(cutoff int64) int64 {
	if e.due == 0 || e.how.Confirm {
		e.hold = (forget.Hold{})
		if e.due == 0 {
			return forget.Never
		}
		return cutoff
	}
	// The cutoff does not reflect a change of the period for guests, so start the delay again.
	if e.hold.Guests != e.GuestSeconds {
		e.hold = forget.Hold{}
	}
	if e.hold != (forget.Hold{}) {
		e.hold.Waited += e.Ran
	}
	next, upTo := e.hold.Release(cutoff, 2*e.due > e.Rows+e.Hidden || e.unknownTable != "")
	if upTo != forget.Never && !e.how.Destroy {
		return forget.Never
	}
	e.hold = next
	if next != (forget.Hold{}) {
		e.hold.Guests = e.GuestSeconds
	}
	return upTo
}

// why returns a message that explains why expired rows are only hidden, and not destroyed yet.
func (e *tableSweep) why() string {
	setting := "keep setting"
	if e.keep == 0 {
		setting = "keep_guests setting"
	} else if e.GuestSeconds > 0 {
		setting = "keep and keep_guests settings"
	}
	hint := "; check the " + setting + " and the clock. If both are correct, run choir data " +
		"expire --yes to destroy the rows now. Otherwise correct the setting or the clock, and the " +
		"rows will be used again"
	wait := fmt.Sprintf("the node waits until it has run for %d more hours",
		max(forget.HoldTime-e.hold.Waited+3599, 0)/3600)
	now := time.Unix(e.Node, 0).UTC().Format(time.RFC3339)
	switch held := e.hold != (forget.Hold{}); {
	case e.Hidden > e.due-e.Destroyed && !e.Shared():
		return "this machine's clock does not confirm the time that the node uses, which is " + now + hint
	case e.Hidden > e.due-e.Destroyed:
		return fmt.Sprintf("the clock jumped to %s, or the node was off; by the node's own uptime, the "+
			"time is confirmed only up to %s%s",
			now, time.Unix(e.Clock.Confirmed, 0).UTC().Format(time.RFC3339), hint)
	case held && e.unknownTable != "":
		return fmt.Sprintf("keep_tables lists %q, which is not a table, so %s%s", e.unknownTable, wait,
			hint)
	case held:
		return "most of the table would be destroyed, so " + wait + hint
	}
	return "a running node destroys the rows at its next expiry check; to destroy them now, run " +
		"choir data expire --yes"
}

// RecoverClock does nothing unless the node has lost its stored confirmed time, which decides which
// expired rows may be destroyed (see forget.Clock). It then resets the confirmed time to the time
// of the oldest import. Without this reset, the node would trust the machine's clock, even if that
// clock had just jumped.
func (n Node) RecoverClock() {
	if !n.Policy.ClockLost() {
		return
	}
	var oldest forget.Clock
	// Skip the tables that failed to open. Expiry cannot destroy their rows while they are closed.
	tables, _ := n.open()
	for _, t := range tables {
		for _, i := range t.List() {
			at := forget.Clock{}.Confirm(i.Time.Unix())
			if at.Since != 0 && (oldest.Since == 0 || at.Since < oldest.Since) {
				oldest = at
			}
		}
	}
	n.Policy.ResetClock(oldest)
}
