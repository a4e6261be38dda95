package inference

import (
	"encoding/hex"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// FindOwner adds a row owner's cached predictions to o, which already describes the owner's rows in
// the tables.
func (s *Server) FindOwner(o *store.Owned) { s.recent.search(o, s.deps.Now(), false) }

// Forget calls the change function, which hides or destroys rows, and then removes those rows from
// the server's memory. Predictions are not blocked in the meantime: they use the old customer
// histories until the new ones are loaded. When Forget returns, the histories contain none of the
// rows. If the erased argument is not nil, Forget also evicts that row owner's cached predictions.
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
		_ = h.read() // on failure, the next request retries and reports the error
		h.allowStale.Store(false)
	}
	if erased != nil {
		s.recent.erasing.Lock()
		defer s.recent.erasing.Unlock()
		s.recent.search(erased, s.deps.Now(), true)
	}
	return err
}

// searchBatchSize is the number of predictions that search examines before it releases the lock to
// let new predictions in.
const searchBatchSize = 512

// search adds a row owner's cached predictions to o. If the erase argument is true, it also evicts
// them and overwrites their inputs.
//
// An evicted prediction may also contain rows that have no owner. Those rows stay in the count of
// ownerless rows until the prediction would have expired. Otherwise, the drop in that count would
// reveal that the node had data about the erased owner.
func (m *recentPredictions) search(o *store.Owned, now time.Time, erase bool) {
	tests := map[modelRef]func(id func() string, at time.Time, row schemas.Row) bool{}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.evict(now)
	for n, end := m.first, m.next; n < end; n++ {
		if n%searchBatchSize == 0 {
			m.mu.Unlock()
			m.mu.Lock()
		}
		r := &m.ring[n%uint64(len(m.ring))]
		if n < m.first { // evicted while the lock was released
			continue
		}
		if !o.Nobody {
			o.OwnerlessPredictions += int(r.orphans)
		} else if erase {
			r.orphans = 0
		}
		if at, has := m.byID[r.id]; !has || at != n || r.width == 0 {
			continue
		}
		k, values := m.models[r.model], m.values(r)
		schema := k.model.Schema
		k.refs = 0
		if k.extended != nil { // the extended rows hold owner ids that the release's rows lack
			schema, values = k.extended, values[r.count*r.width:]
		}
		if tests[k] == nil {
			tests[k] = o.InPredictions(k.model.Name, schema)
		}
		found, id := false, func() string { return hex.EncodeToString(r.id[:]) }
		before := o.OwnerlessPredictions
		for row := range slices.Chunk(values, len(values)/int(r.count)) {
			found = tests[k](id, time.Unix(0, r.at), row) || found
		}
		if found && erase {
			r.orphans = uint16(min(o.OwnerlessPredictions-before, math.MaxUint16))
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

// hasZonelessTime reports whether the inputs contain a time that is written as text without a time
// zone. readRows must already have read the inputs into the scratch buffers.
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
