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

// histories completes requests to a recommender from the node's own rows, so that a caller need
// only name the customer. It is nil for other models.
type histories struct {
	schema     *schemas.Schema
	deps       *Deps      // has the table, which may come and go
	lock       *tableLock // of the table; taken before mu
	maxRows    func() int // the server's HistoryRows
	fromStore  conversionCache
	allowStale atomic.Bool // requests may use holdings that are not fresh; see Forget

	mu       sync.Mutex        // guards the fields below
	holdings *schemas.Holdings // nil until they are read
	table    *store.Store      // that they were read from; nil if there was none
	revision uint64            // of the table then
	limit    int               // what most returned then
}

// tableLock is held while feedback or rows go to a table and to the histories of its models, and
// while histories are read.
type tableLock struct {
	sync.Mutex
	writing atomic.Bool
}

func (s *Server) tableLockOf(schema *schemas.Schema) *tableLock {
	f, _ := s.tableLocks.LoadOrStore(schema.Name, new(tableLock))
	return f.(*tableLock)
}

// lockForWrite holds the feeder for a write, until done is called.
func (f *tableLock) lockForWrite() (done func()) {
	f.Lock()
	f.writing.Store(true)
	return func() {
		f.writing.Store(false)
		f.Unlock()
	}
}

// newHistories reads the rows at once, so that no request waits for that. A further recommender
// first makes the others shrink to their share of Deps.HistoryRows.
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
		_ = one.refresh() // requests try again, and report the error
	}
	return h
}

// HistoryRows returns the number of a table's newest rows from which each recommender completes
// histories; 0 means all.
func (s *Server) HistoryRows() int {
	n := max(int(s.recommenders.Load()), 1)
	return (s.deps.HistoryRows + n - 1) / n
}

// fresh reports whether the holdings are those of the store, or about to be: a request need not
// wait for rows whose sender has no answer yet.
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

// refresh is read, unless requests may use the holdings as they are.
func (h *histories) refresh() error {
	h.mu.Lock()
	usable := h.holdings != nil && h.allowStale.Load()
	h.mu.Unlock()
	if usable {
		return nil
	}
	return h.read()
}

// read reads all rows if they changed other than through this server.
func (h *histories) read() error {
	if h.fresh() {
		return nil
	}
	h.lock.Lock() // a row may be on its way from the store to the holdings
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

// complete fills in missing histories and times. It returns all items that each row's owner has.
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
			warnings.Add(h.holdings.Owner, i, "this node has no rows of it that the model knows",
				"answered without a history")
		}
	}
	return has, nil
}

// applyStored follows feedback or rows that the store has just taken, which saves reading all rows
// again. own is the store's schema, and before its revision without them.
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
