package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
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

	source   *table.Table
	revision uint64 // of the store when its rows were counted
	oldest   int64  // time of its oldest row
}

// Expire hides, shows and destroys rows by their age. It goes on after a table has failed. last is
// the result of the previous call, which must have returned. exists reports whether the node has a
// table of a name.
func (n Node) Expire(
	ctx context.Context, how Sweep, last []Expiry, exists func(name string) bool,
) ([]Expiry, error) {
	m := n.Policy.Moment(how.Ran)
	if how.Confirm {
		m.Confirm()
	}
	state, all := &table.ExpiryState{Clock: m.Clock, Holds: map[string]forget.Hold{}}, []Expiry{}
	tables, _ := n.open() // the others are reported as damaged
	var failed error
	for _, t := range tables {
		name := t.Schema().Name
		e := &tableSweep{Moment: m, how: how, Expiry: Expiry{Table: name, source: t},
			hold: n.Policy.Hold(name), unknownTable: unknownKeepTable(m.Keep, name, exists)}
		if err := e.run(ctx, last); err != nil {
			failed = errors.Join(failed, fmt.Errorf("expire rows of table %s: %w", name, err))
			e.Why, e.revision, e.oldest = err.Error(), 0, forget.Never
		}
		if e.hold != (forget.Hold{}) {
			state.Holds[name] = e.hold
		}
		if m.Expires(name) {
			all = append(all, e.Expiry)
		}
	}
	return all, errors.Join(failed, n.Policy.SaveExpiry(state))
}

// unknownKeepTable returns a name in Keep.Tables that no table has, if it may be a misspelling that
// was meant to keep this table's rows for longer.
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

// tableSweep is the sweep of one table.
type tableSweep struct {
	Expiry
	table.Moment
	how          Sweep
	hold         forget.Hold
	unknownTable string

	due       int  // rows that have expired by the confirmed time
	misHidden bool // whether a row is hidden and should not be, or the reverse
}

func (e *tableSweep) run(ctx context.Context, last []Expiry) error {
	hide, destroy := e.Cutoffs(e.Table)
	if hide != forget.Never {
		e.Before = time.Unix(hide, 0).UTC()
	}
	for _, was := range last {
		if was.source == e.source && was.revision == e.source.State().Revision && was.Hidden == 0 &&
			was.oldest >= hide {
			e.Rows, e.revision, e.oldest = was.Rows, was.revision, was.oldest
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

// rowTime returns a function for the time from which a row's age counts.
func (e *tableSweep) rowTime(pass *table.RowPass) func(schemas.Row, *engine.Meta) int64 {
	times, since := forget.TimesOf(pass.Schema()), cmp.Or(e.Clock.Since, e.Node)
	return func(row schemas.Row, m *engine.Meta) int64 { return times.Born(row, m.Arrived, since) }
}

func (e *tableSweep) older(pass *table.RowPass, cutoff int64) table.Predicate {
	born := e.rowTime(pass)
	return func(row schemas.Row, m *engine.Meta) bool { return born(row, m) < cutoff }
}

// count finds out what there is to do.
func (e *tableSweep) count(pass *table.RowPass) error {
	hide, destroy := e.Cutoffs(e.Table)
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

// release updates the hold, and returns the time before which rows are destroyed now.
func (e *tableSweep) release(cutoff int64) int64 {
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
	next, upTo := e.hold.Release(cutoff, 2*e.due > e.Rows+e.Hidden || e.unknownTable != "")
	if upTo != forget.Never && !e.how.Destroy {
		return forget.Never
	}
	e.hold = next
	return upTo
}

// why explains hidden rows.
func (e *tableSweep) why() string {
	const hint = "; if keep and the clock are right, choir data expire --yes destroys the rows " +
		"now; otherwise correct them, and the rows come back"
	wait := fmt.Sprintf("the node waits for %d more hours of running time",
		max(forget.HoldTime-e.hold.Waited+3599, 0)/3600)
	now := time.Unix(e.Node, 0).UTC().Format(time.RFC3339)
	switch held := e.hold != (forget.Hold{}); {
	case e.Hidden > e.due-e.Destroyed && !e.Shared():
		return "this machine's clock does not confirm the node's time, " + now + hint
	case e.Hidden > e.due-e.Destroyed:
		return fmt.Sprintf("the clock jumped to %s, or the node was off; running time confirms "+
			"only %s%s", now, time.Unix(e.Clock.Confirmed, 0).UTC().Format(time.RFC3339), hint)
	case held && e.unknownTable != "":
		return fmt.Sprintf("keep_tables names %q, which is no table, so %s%s", e.unknownTable, wait,
			hint)
	case held:
		return "most of the table would go, so " + wait + hint
	}
	return "the running node destroys them at its next sweep; choir data expire --yes does so now"
}

// RecoverClock replaces a lost confirmed time by that of the oldest import. Starting from scratch
// would confirm the machine's clock, even if it has just jumped.
func (n Node) RecoverClock() {
	if !n.Policy.ClockLost() {
		return
	}
	var oldest forget.Clock
	tables, _ := n.open() // the others have no rows to destroy now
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
