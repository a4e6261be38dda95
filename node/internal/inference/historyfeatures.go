package inference

import (
	"sync/atomic"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/historycache"
)

// historyFeatures looks up a release's history features in the node's table. It is nil for a model
// without such features.
type historyFeatures struct {
	schema *schemas.Schema
	deps   *Deps
	last   atomic.Pointer[historycache.Lookup]
}

func (s *Server) newHistoryFeatures(schema *schemas.Schema) *historyFeatures {
	if !schemas.HasHistoryColumns(schema) {
		return nil
	}
	h := &historyFeatures{schema: schema, deps: &s.deps}
	h.prepare()
	return h
}

// lookup finds the table every time, because it may be created or dropped at any time.
func (h *historyFeatures) lookup() (*historycache.Lookup, error) {
	table, err := h.deps.table(h.schema)
	l := h.last.Load()
	if !l.IsFor(table) {
		l = h.deps.Histories.Lookup(table, h.schema)
		h.last.Store(l)
	}
	return l, err
}

// prepare updates the index after a change of the table, so that the next request need not wait.
// That request reports any error. Totals wait for a request, because a change may need a whole pass.
func (h *historyFeatures) prepare() {
	if h != nil && !schemas.HasTotals(h.schema) {
		h.complete(nil, time.Time{})
	}
}

// complete sets the history features of a request's rows, and returns warnings. A table that cannot
// be read does not stop predictions.
func (h *historyFeatures) complete(rows []schemas.Row, now time.Time) (warnings []string) {
	if h == nil {
		return nil
	}
	l, err := h.lookup()
	if err == nil {
		warnings, err = l.Complete(rows, now)
	}
	if err != nil {
		return []string{"history: the node cannot read its rows; predicted without them; see choir " +
			"node status"}
	}
	return warnings
}

// clear removes the features from rows that wait for feedback, so that none outlives an erasure.
func (h *historyFeatures) clear(rows []schemas.Row) {
	if h == nil {
		return
	}
	for _, row := range rows {
		h.last.Load().Clear(row)
	}
}
