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

// histories looks up customers' histories in the node's own rows, so that a request to a
// recommender only needs to identify the customer. It is nil for other kinds of model.
type histories struct {
	schema     *schemas.Schema
	deps       *Deps      // provides the table, which may be created or dropped at any time
	lock       *tableLock // the table's lock; acquire it before mu
	maxRows    func() int // Server.HistoryRows
	fromStore  conversionCache
	allowStale atomic.Bool // requests may use outdated histories; see Forget

	mu       sync.Mutex        // guards the fields below
	holdings *schemas.Holdings // the items that each customer has; nil until first loaded
	table    *store.Store      // table that holdings was loaded from, or nil
	revision uint64            // table revision that holdings reflects
	limit    int               // value of maxRows when holdings was loaded
}

// tableLock is held while feedback or rows are written to a table and to the histories of its
// models. It is also held while histories are loaded from the table.
type tableLock struct {
	sync.Mutex
	writing atomic.Bool
}

func (s *Server) tableLockOf(schema *schemas.Schema) *tableLock {
	f, _ := s.tableLocks.LoadOrStore(schema.Name, new(tableLock))
	return f.(*tableLock)
}

// lockForWrite acquires the lock and marks a write as in progress until done is called.
func (f *tableLock) lockForWrite() (done func()) {
	f.Lock()
	f.writing.Store(true)
	return func() {
		f.writing.Store(false)
		f.Unlock()
	}
}

// newHistories loads a recommender's histories immediately, so that no request has to wait for
// them. Before that, it shrinks the histories of the other recommenders to their new share of
// Deps.HistoryRows.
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
	h := &histories{schema: m.Schema, deps: &s.deps, lock: s.tableLockOf(m.Schema),
		maxRows: s.HistoryRows}
	for _, one := range append(others, h) {
		_ = one.refresh() // on failure, the next request retries and reports the error
	}
	return h
}

// HistoryRows returns how many of a table's newest rows each recommender uses to look up histories.
// 0 means all rows.
func (s *Server) HistoryRows() int {
	n := max(int(s.recommenders.Load()), 1)
	return (s.deps.HistoryRows + n - 1) / n
}

// fresh reports whether the loaded histories are up to date with the table. A write in progress is
// ignored, because a request does not need to see rows that have not been acknowledged yet.
func (h *histories) fresh() bool {
	table, err := h.deps.table(h.schema)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil || h.holdings == nil || h.table != table || h.limit != h.maxRows() {
		return false
	}
	if table == nil {
		return true
	}
	behind := table.Revision() - h.revision
	return behind == 0 || behind == 1 && h.lock.writing.Load()
}

// refresh calls h.read, unless outdated histories are currently allowed.
func (h *histories) refresh() error {
	h.mu.Lock()
	usable := h.holdings != nil && h.allowStale.Load()
	h.mu.Unlock()
	if usable {
		return nil
	}
	return h.read()
}

// read reloads the histories if the table was changed by something other than this server.
func (h *histories) read() error {
	if h.fresh() {
		return nil
	}
	h.lock.Lock() // during a write, a row may be in the table but not yet in h.holdings
	defer h.lock.Unlock()
	if h.fresh() {
		return nil
	}
	holdings, revision, limit := schemas.NewHoldings(h.schema, nil), uint64(0), h.maxRows()
	table, err := h.deps.table(h.schema)
	if table != nil {
		revision = table.Revision()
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

// complete fills in missing histories and times in rows. It returns the items that each row's owner
// already has.
func (h *histories) complete(
	rows []schemas.Row, now time.Time, warnings *predictor.Warnings,
) (has [][]int32, err error) {
	if h == nil {
		return nil, nil
	}
	if err := h.refresh(); err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, row := range rows {
		items, unknownOwner := h.holdings.Complete(row, float64(now.Unix()))
		has = append(has, items)
		if unknownOwner {
			warnings.Add(h.holdings.Owner, i, "this node has no rows for this customer, or the model knows "+
				"none of the items in those rows",
				"predicted without a history")
		}
	}
	return has, nil
}

// applyStored updates the loaded histories with feedback or rows that the table has just stored,
// which avoids a full reload. The own argument is the table's schema, and the before argument is
// the table's revision prior to the write.
func (h *histories) applyStored(
	table *store.Store, own *schemas.Schema, taken store.Taken, before uint64,
) {
	if h == nil || own.Name != h.schema.Name {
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
