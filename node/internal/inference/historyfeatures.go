package inference

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"choir.example/internal/data/history"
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
	if h != nil && h.schema.Problem() != schemas.Totals {
		_, _ = h.complete(nil, time.Time{})
	}
}

// complete sets the history features of a request's rows.
func (h *historyFeatures) complete(rows []schemas.Row, now time.Time) (found history.Findings, _ error) {
	if h == nil {
		return found, nil
	}
	l, err := h.lookup()
	if err := l.CheckGiven(rows); err != nil {
		return found, newRequestError(failedInputs, err)
	}
	if err == nil {
		found, err = l.Complete(rows, now)
	}
	if err != nil {
		return found, historyError(err)
	}
	return found, nil
}

// historyError returns what a caller is told when the table cannot be used.
func historyError(err error) error {
	if errors.Is(err, historycache.ErrOtherScale) {
		return newRequestError(failedHistory, err)
	}
	return newRequestError(failedHistory, errHistory)
}

var errHistory = errors.New("history: the node cannot read its rows; see choir node status")

// completeOnline is like complete, but an unreadable table stops only forecasts. A checkout is better
// served with the prediction for a new customer than with none. A refused row is an error, because
// a reply cannot omit a row.
func (h *historyFeatures) completeOnline(
	rows []schemas.Row, now time.Time, asIs bool,
) ([]string, error) {
	found, err := h.complete(rows, now)
	if asIs {
		found.AcceptUnknown()
	}
	if errors.Is(err, errHistory) && !h.schema.Problem().IsForecast() {
		return []string{"history: the node cannot read its rows; predicted without them; see choir " +
			"node status"}, nil
	}
	for i := range rows {
		if reason, refused := found.Refused[i]; refused {
			return nil, newRequestError(failedInputs, fmt.Errorf("row %d: %s", i+1, reason))
		}
	}
	return found.Warnings, err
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
