package inference

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/model"
	"choir.example/node/store"
)

// histories holds each customer's past items, such as purchases, which it loads from the node's
// table. A request to a recommender therefore only needs to identify the customer. Models other
// than recommenders have a nil *histories.
type histories struct {
	schema  *schemas.Schema
	baskets *model.Model // the model if it is a basket recommender, and otherwise nil
	// deps gives access to the node's table. The table is looked up every time it is needed,
	// because it may be created or dropped at any time.
	deps *Deps
	lock *tableLock // the table's lock; acquire it before mu
	// maxRows returns how many of the table's newest rows to load; see Server.HistoryRows.
	maxRows   func() int
	fromStore conversionCache
	// allowStale is true while Server.Forget is removing rows. Requests then use the outdated
	// histories instead of waiting for a reload.
	allowStale atomic.Bool
	// These apply to a basket recommender; see basketupdates.go. `updating` is held while its index
	// is changed or replaced, other than by posts. `rebuilding` is held while that happens at low
	// priority. Acquire them in the order rebuilding, updating, lock.
	rebuilding, updating sync.Mutex
	maintenance          *maintenance

	mu sync.Mutex // guards the fields below
	// Once the histories are loaded, a basket recommender has `purchases`, and any other `holdings`.
	holdings  *schemas.Holdings
	purchases *purchases
	table     *store.Store // table that the cached items came from, or nil
	revision  uint64       // table revision that the holdings match
	limit     int          // row limit that applied at the last load
	retired   bool         // the release is no longer served
}

// maintenance connects histories to the goroutine of Server.maintainIndexes.
type maintenance struct {
	running atomic.Bool
	due     chan struct{} // has capacity 1
}

func (m *maintenance) wake() {
	select {
	case m.due <- struct{}{}:
	default:
	}
}

// tableLock keeps a table consistent with the customer histories that recommenders hold in memory.
// Writers share the lock while they add feedback or rows to the table and the histories. The server
// holds it exclusively while it loads holdings from the table.
type tableLock struct {
	sync.RWMutex
	// parsing is held until a posted batch is queued, so that only one batch at a time is parsed.
	// That bounds their memory, and lets each append to the table's list of items without a copy.
	parsing sync.Mutex
	writers atomic.Int32
	imports atomic.Int32 // number of calls of Server.Import in progress
}

func (s *Server) tableLockOf(schema *schemas.Schema) *tableLock {
	f, _ := s.tableLocks.LoadOrStore(schema.Name, new(tableLock))
	return f.(*tableLock)
}

// lockForWrite shares the lock and marks a write as in progress until done is called.
func (f *tableLock) lockForWrite() (done func()) {
	f.RLock()
	f.writers.Add(1)
	return func() {
		f.writers.Add(-1)
		f.RUnlock()
	}
}

// newHistories loads the customers' past items for a recommender model, and returns nil for other
// models. It loads them immediately, so that no request has to wait.
//
// The row limit (Deps.HistoryRows) is divided among all recommenders. A new recommender reduces the
// others' shares, so their histories are reloaded first.
func (s *Server) newHistories(m *model.Model) *histories {
	if s.deps.Store == nil && s.deps.Tables == nil || schemas.NewHoldings(m.Schema, nil) == nil {
		return nil
	}
	var others []*histories
	for name, r := range s.models() {
		if name != m.Name && r.histories != nil {
			others = append(others, r.histories)
		}
	}
	s.recommenders.Store(int64(len(others) + 1))
	s.readHistoryRows()
	h := &histories{schema: m.Schema, deps: &s.deps, lock: s.tableLockOf(m.Schema),
		maxRows: s.HistoryRows, maintenance: &s.maintenance}
	if m.Problem().UsesLog() {
		h.baskets = m
	}
	for _, one := range append(others, h) {
		// If the histories cannot be loaded, the next prediction request retries and reports the
		// error.
		_ = one.refresh()
	}
	return h
}

// HistoryRows returns how many of a table's newest rows each recommender loads to look up
// customers' past items. 0 means all rows.
func (s *Server) HistoryRows() int {
	n := max(int(s.recommenders.Load()), 1)
	return (int(s.historyRows.Load()) + n - 1) / n
}

// readHistoryRows caches Deps.HistoryRows for requests, and reports whether it has changed.
func (s *Server) readHistoryRows() (changed bool) {
	if s.deps.HistoryRows == nil {
		return false
	}
	rows := int64(s.deps.HistoryRows())
	return s.historyRows.Swap(rows) != rows
}

// fresh reports whether the customer histories in memory are up to date with the table. It ignores
// a write to the table that is still in progress. That write has not been acknowledged yet, so no
// request needs to see its rows.
func (h *histories) fresh() bool {
	table, err := h.deps.table(h.schema)
	local := h.usesLocalSales()
	h.mu.Lock()
	defer h.mu.Unlock()
	p, revision := h.purchases, h.revision
	switch {
	case err != nil || !h.loaded() || h.table != table:
		return false
	case p == nil && h.limit != h.maxRows(), p != nil && !p.suits(h.maxRows()):
		return false
	case p != nil && (p.Local != local || p.outgrown() && !h.maintenance.running.Load()):
		return false
	case table == nil:
		return true
	case p != nil && p.snapshot == nil:
		return false
	case p != nil:
		revision = p.snapshot.Revision()
	}
	behind := table.Revision() - revision
	// A write in progress explains one revision, unless that one removed rows.
	writing := h.lock.writers.Load() > 0
	return behind == 0 || behind == 1 && writing && (p == nil || p.snapshot.Err() == nil)
}

func (h *histories) loaded() bool { return h.holdings != nil || h.purchases != nil }

// refresh reloads the customer histories if they are out of date. While Server.Forget is removing
// rows, it keeps the old histories instead, so that requests are not blocked. A basket recommender
// also keeps them during Server.Import, and for the last requests to a replaced release.
func (h *histories) refresh() error {
	h.mu.Lock()
	usable := h.loaded() && h.allowStale.Load()
	mayLag := h.retired || h.lock.imports.Load() > 0
	h.mu.Unlock()
	if usable || mayLag && h.followable() != nil {
		return nil
	}
	return h.read()
}

// read reloads the customer histories from the table if they are out of date, for example after a
// file import. The server's own writes normally need no reload, because applyStored adds them
// directly.
func (h *histories) read() error {
	if h.fresh() {
		return nil
	}
	if h.baskets != nil {
		if err := h.readPurchases(); err != nil {
			return fmt.Errorf("read histories: %w", err)
		}
		return nil
	}
	// Wait for any write in progress. A write stores a row first in the table and then in the
	// in-memory cache (h.holdings). A reload must not run between those two steps.
	h.lock.Lock()
	defer h.lock.Unlock()
	if h.fresh() {
		return nil
	}
	holdings, revision, limit := schemas.NewHoldings(h.schema, nil), uint64(0), h.maxRows()
	table, err := h.deps.table(h.schema)
	if table != nil {
		revision = table.Revision()
	}
	if table != nil && err == nil {
		holdings, err = table.NewestHoldings(h.schema, limit)
	}
	if err != nil {
		return fmt.Errorf("read histories: %w", err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.holdings, h.table, h.revision, h.limit = holdings, table, revision, limit
	return nil
}

// complete fills in the missing parts of a recommender's input rows. If a row has no list of past
// items, the list is looked up by customer. A missing time is set to the current time. The result
// lists, for each row, all items that the customer already has. `lists` may be nil.
func (h *histories) complete(
	rows []schemas.Row, lists []itemList, now time.Time, warnings *predictor.Warnings,
) (has [][]int32, err error) {
	if h == nil {
		return nil, nil
	}
	if err := h.refresh(); err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	why := "this node has no rows for this customer"
	if h.purchases != nil && h.purchases.events {
		why = "this node has no events of this visitor"
	}
	if h.purchases == nil {
		why += ", or the model knows none of the items in those rows"
	} else if h.limit > 0 && h.purchases.tunedOn >= h.limit {
		why += " among the newest rows that fit in its memory"
	}
	for i, row := range rows {
		var items []int32
		var unknownOwner bool
		var column string
		if h.purchases != nil {
			h.purchases.fillTime(row, float64(now.Unix()))
			column, unknownOwner = h.purchases.stranger(row, lists != nil && lists[i].raw != nil)
		} else {
			items, unknownOwner = h.holdings.Complete(row, float64(now.Unix()))
			column = h.holdings.Owner
		}
		has = append(has, items)
		if unknownOwner {
			warnings.Add(column, i, why, "predicted without a history")
		}
	}
	return has, nil
}

// applyStored adds rows that the server has just written to the customer histories in memory. This
// avoids a full reload. `own` is the table's schema, and `before` is the table's revision before
// the write.
func (h *histories) applyStored(
	table *store.Store, own *schemas.Schema, taken store.Taken, before uint64,
) {
	if h == nil || own.Name != h.schema.Name {
		return
	}
	if h.baskets != nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		p := h.purchases
		if p != nil && p.table == table &&
			(!p.applyPosted(own, taken, before) && h.lock.imports.Load() == 0 || p.outgrown()) {
			h.maintenance.wake()
		}
		return
	}
	terms, hidden := h.fromStore.between(own, h.schema), table.Suspended(own)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.table != table || h.revision != before || table.Revision() != before+1 {
		return
	}
	h.revision++
	if terms == nil {
		return
	}
	for _, row := range taken.Before {
		if !hidden(row) {
			h.holdings.Remove(terms.Convert(row))
		}
	}
	for _, row := range taken.After {
		if !hidden(row) {
			h.holdings.Add(terms.Convert(row))
		}
	}
}
