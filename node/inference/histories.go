package inference

import (
	"fmt"
	"sync"
	"time"

	"choir.example/model/data"
	"choir.example/node/store"
)

// histories completes requests to a recommender from the node's own rows, so that a caller need
// only name the customer. It is nil for other models.
type histories struct {
	schema *data.Schema
	store  *store.Store

	mu       sync.Mutex     // guards the fields below
	holdings *data.Holdings // nil until they are read
	revision uint64         // of the store when they were read
}

func newHistories(schema *data.Schema, s *store.Store) *histories {
	if s == nil || data.NewHoldings(schema, nil) == nil {
		return nil
	}
	return &histories{schema: schema, store: s}
}

// complete fills in missing histories and times. It returns all items that each row's owner has.
func (h *histories) complete(
	rows []data.Row, now time.Time, odd *warnings,
) (has [][]int32, err error) {
	if h == nil {
		return nil, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if revision := h.store.Revision(); h.holdings == nil || h.revision != revision {
		if h.holdings, err = h.store.Holdings(h.schema); err != nil {
			return nil, fmt.Errorf("read histories: %w", err)
		}
		h.revision = revision
	}
	for i, row := range rows {
		items, stranger := h.holdings.Complete(row, float64(now.Unix()))
		if has = append(has, items); stranger {
			odd.add(h.holdings.Owner, i, "this node has no rows of it", "answered without a history")
		}
	}
	return has, nil
}

// stored adds a row that the store has just taken, which saves reading all rows again. before is
// the store's revision without it.
func (h *histories) stored(row data.Row, before uint64) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.holdings != nil && h.revision == before && h.store.Revision() == before+1 {
		h.holdings.Add(row)
		h.revision++
	}
}
