package inference

import (
	"encoding/hex"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// FindOwner searches the prediction cache for one customer's predictions. The argument `o`
// identifies the customer and collects the results. It must already contain the customer's rows
// from the tables.
func (s *Server) FindOwner(o *store.Owned) { s.recent.search(o, s.deps.Now(), false) }

// Forget calls `change`, a function that hides or destroys rows in the tables. It then reloads the
// customer histories that recommenders keep in memory, so that the histories no longer contain
// those rows. Predictions use the old histories until the new ones are loaded.
//
// If `erased` is not nil, it identifies a customer whose cached predictions Forget also evicts.
// Forget must not be called concurrently.
func (s *Server) Forget(erased *store.Owned, change func() error) error {
	var all []*histories
	for _, m := range s.models() {
		if m.histories != nil {
			m.histories.allowStale.Store(true)
			all = append(all, m.histories)
		}
	}
	err := change()
	for _, h := range all {
		// If the histories cannot be reloaded, the next prediction request retries and reports the
		// error.
		_ = h.read()
		h.allowStale.Store(false)
	}
	for _, m := range s.models() {
		m.historyFeatures.prepare()
	}
	if erased != nil {
		s.recent.erasing.Lock()
		defer s.recent.erasing.Unlock()
		s.recent.search(erased, s.deps.Now(), true)
	}
	return err
}

// searchBatchSize is the number of cached predictions that the search method examines at a time.
// Between batches, search releases the cache's lock, so that new predictions are not blocked for
// long.
const searchBatchSize = 512

// search finds one customer's cached predictions. The argument `o` identifies the customer and
// collects the results. If `erase` is true, search also evicts those predictions and overwrites
// their inputs.
func (m *recentPredictions) search(o *store.Owned, now time.Time, erase bool) {
	tests := map[modelRef]func(store.CachedRow) bool{}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.evict(now)
	for n, end := m.first, m.next; n < end; n++ {
		if n%searchBatchSize == 0 {
			m.mu.Unlock()
			m.mu.Lock()
		}
		r := &m.ring[n%uint64(len(m.ring))]
		if n < m.first { // This prediction was evicted while the loop had released the lock.
			continue
		}
		if at, has := m.byID[r.id]; !has || at != n || r.width == 0 {
			continue
		}
		k, values := m.models[r.model], m.values(r)
		schema := k.model.Schema
		k.refs = 0
		if k.extended != nil {
			// This prediction's inputs were parsed twice: first with the release's schema, and then
			// with a schema that adds the table's other columns. Search the second copy, because it
			// holds owner ids that the first may lack.
			schema, values = k.extended, values[r.count*r.width:]
		}
		if tests[k] == nil {
			tests[k] = o.InPredictions(k.model.Name, schema)
		}
		sent, _ := unpackRawInputs(m.rawInputsOf(r)) // the server encoded them itself
		aliases := aliasesByRow(sent)
		cached := store.CachedRow{At: time.Unix(0, r.at),
			ID: func() string { return hex.EncodeToString(r.id[:]) }}
		found := false
		for i, row := range slices.Collect(slices.Chunk(values, len(values)/int(r.count))) {
			cached.Row = row
			cached.Aliases = aliases[i]
			found = tests[k](cached) || found
		}
		if found && erase {
			r.erased = true
			delete(m.byID, r.id)
			clear(m.values(r))
			clear(m.rawInputsOf(r))
		}
	}
}

// rowsWithoutTime reports, for each row, whether the value of the schema's time column is missing.
func rowsWithoutTime(schema *schemas.Schema, rows []schemas.Row) []bool {
	lacks := make([]bool, len(rows))
	for _, c := range schema.Columns {
		if c.Kind == schemas.Time {
			at, _ := schema.Place(c.Name)
			for i, row := range rows {
				lacks[i] = math.IsNaN(row[at])
			}
		}
	}
	return lacks
}

// hasZonelessTime reports whether the inputs contain a timestamp string that has no time zone. It
// examines the values that readRows stores in the scratch buffer `space`, so call readRows first.
func hasZonelessTime(schema *schemas.Schema, in inputs, space *scratch) bool {
	for i := range schema.Columns {
		c := &schema.Columns[i]
		if c.Kind != schemas.Time {
			continue
		}
		k := slices.IndexFunc(in.tensors, func(t Tensor) bool { return t.Name == c.Name })
		return k >= 0 && (slices.ContainsFunc(space.columns[k].Texts, schemas.Zoneless) ||
			slices.ContainsFunc(space.columns[k].Mixed, func(v any) bool {
				text, ok := v.(string)
				return ok && schemas.Zoneless(text)
			}))
	}
	return false
}
