package inference

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/predictor"
	"choir.example/model/data"
	"choir.example/node/store"
)

// histories completes requests to a recommender from the node's own rows, so that a caller need
// only name the customer. It is nil for other models.
type histories struct {
	schema    *data.Schema
	deps      *Deps   // has the table, which may come and go
	feeding   *feeder // of the table; taken before mu
	fromStore lastTerms
	lagging   atomic.Bool // requests may use holdings that are not fresh; see Forget

	mu       sync.Mutex     // guards the fields below
	holdings *data.Holdings // nil until they are read
	table    *store.Store   // that they were read from; nil if there was none
	revision uint64         // of the table then
}

// feeder is held while feedback or rows go to a table and to the histories of its models, and while
// histories are read.
type feeder struct {
	sync.Mutex
	writing atomic.Bool
}

func (s *Server) feederOf(schema *data.Schema) *feeder {
	f, _ := s.feeders.LoadOrStore(schema.Name, new(feeder))
	return f.(*feeder)
}

// write holds the feeder for a write, until done is called.
func (f *feeder) write() (done func()) {
	f.Lock()
	f.writing.Store(true)
	return func() {
		f.writing.Store(false)
		f.Unlock()
	}
}

// newHistories reads the rows at once, so that no request waits for that.
func newHistories(schema *data.Schema, deps *Deps, feeding *feeder) *histories {
	if deps.Store == nil && deps.Tables == nil || data.NewHoldings(schema, nil) == nil {
		return nil
	}
	h := &histories{schema: schema, deps: deps, feeding: feeding}
	_ = h.refresh() // requests try again, and report the error
	return h
}

// fresh reports whether the holdings are those of the store, or about to be: a request need not
// wait for rows whose sender has no answer yet.
func (h *histories) fresh() bool {
	table, err := h.deps.table(h.schema)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil || h.holdings == nil || h.table != table {
		return false
	}
	if table == nil {
		return true
	}
	behind := table.Revision() - h.revision
	return behind == 0 || behind == 1 && h.feeding.writing.Load()
}

// refresh is read, unless requests may use the holdings as they are.
func (h *histories) refresh() error {
	h.mu.Lock()
	usable := h.holdings != nil && h.lagging.Load()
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
	h.feeding.Lock() // a row may be on its way from the store to the holdings
	defer h.feeding.Unlock()
	if h.fresh() {
		return nil
	}
	holdings, revision := data.NewHoldings(h.schema, nil), uint64(0)
	table, err := h.deps.table(h.schema)
	if table != nil {
		revision = table.Revision()
		holdings, err = table.NewestHoldings(h.schema, h.deps.HistoryRows)
	}
	if err != nil {
		return fmt.Errorf("read histories: %w", err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.holdings, h.table, h.revision = holdings, table, revision
	return nil
}

// complete fills in missing histories and times. It returns all items that each row's owner has.
func (h *histories) complete(
	rows []data.Row, now time.Time, odd *predictor.Warnings,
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
		items, stranger := h.holdings.Complete(row, float64(now.Unix()))
		has = append(has, items)
		if stranger {
			odd.Add(h.holdings.Owner, i, "this node has no rows of it that the model knows",
				"answered without a history")
		}
	}
	return has, nil
}

// stored follows feedback or rows that the store has just taken, which saves reading all rows
// again. own is the store's schema, and before its revision without them.
func (h *histories) stored(table *store.Store, own *data.Schema, taken store.Taken, before uint64) {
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
