package table

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// Erasure and expiry treat a logged prediction as a row that has only its owners and its time, and
// that arrived with the request. No reader of rows sees the log, so it cannot reach a job.

// Predictions returns the prediction log, including the transaction's changes.
func (tx *Tx) Predictions() predictionlog.Log {
	return predictionlog.Log{Names: tx.ValueNames, Value: tx.Value}
}

// HasPredictions reports whether the prediction log has any entries.
func (tx *Tx) HasPredictions() bool { return len(tx.ValueNames(predictionlog.ChunkPrefix)) > 0 }

// IsPrediction reports whether a Predicate was called for a logged prediction.
func IsPrediction(m *engine.Meta) bool { return m.Part == "" }

func identityColumns(s *schemas.Schema) (names []string) {
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Owner || c.Kind == schemas.Time {
			names = append(names, c.Name)
		}
	}
	return names
}

// AsRow converts a logged prediction for a Predicate. The results are valid until the next call.
func (pass *RowPass) AsRow(
	h *predictionlog.Header, e *predictionlog.Entry,
) (schemas.Row, *engine.Meta) {
	s := pass.Schema()
	pass.row, pass.meta = append(pass.row[:0], pass.Shape().Blank...), engine.Meta{Arrived: e.At}
	for i, name := range h.Identity {
		k := schemas.ColumnIndex(s, name)
		// A repair may have fallen back to an older schema, with fewer columns or listed owners.
		if k >= 0 && (s.Columns[k].Categories == nil || e.Identity[i] <= s.Columns[k].Max) {
			pass.row[pass.Shape().Columns[name][0]] = e.Identity[i]
		}
	}
	return pass.row, &pass.meta
}

// predictionRemoval removes the predictions that a predicate selects, and those of removed rows.
type predictionRemoval struct {
	pass *RowPass
	keys *schemas.Keys // nil if the log is empty
	// ofRemovedRow has all keys of the log, which may be far fewer than those of the removed rows.
	ofRemovedRow map[predictionlog.Key]bool
}

func (pass *RowPass) newPredictionRemoval() *predictionRemoval {
	r := &predictionRemoval{pass: pass, ofRemovedRow: map[predictionlog.Key]bool{}}
	// filterPredictions removes the chunks that cannot be read.
	_ = pass.Predictions().Each(predictionlog.ChunkPrefix,
		func(_ *predictionlog.Header, e *predictionlog.Entry) { r.ofRemovedRow[e.Key] = false })
	if len(r.ofRemovedRow) > 0 {
		r.keys = schemas.NewKeys(pass.Schema())
	}
	return r
}

func (r *predictionRemoval) noteRemoved(row schemas.Row) {
	if r.keys == nil {
		return
	}
	key, ok := predictionlog.KeyOf(r.keys, row)
	if _, logged := r.ofRemovedRow[key]; ok && logged {
		r.ofRemovedRow[key] = true
	}
}

func (r *predictionRemoval) finish(gone Predicate, removedRows bool) error {
	return r.pass.filterPredictions(predictionlog.ChunkPrefix,
		func(h *predictionlog.Header, e *predictionlog.Entry) bool {
			if removedRows {
				e.History = nil
			}
			return !r.ofRemovedRow[e.Key] && !gone(r.pass.AsRow(h, e))
		})
}

// clearLoggedHistory removes the history features from all logged predictions.
func (tx *Tx) clearLoggedHistory() error {
	return tx.filterPredictions(predictionlog.ChunkPrefix,
		func(_ *predictionlog.Header, e *predictionlog.Entry) bool {
			e.History = nil
			return true
		})
}

// ExpirePredictions removes the predictions that have outlived the log's lifetime at `now`, destroys
// those that the predicate selects, and commits. The predicate may be nil. Unless the time is
// confirmed, a call removes only the oldest day, so that a clock that jumps does not empty the log.
func (pass *RowPass) ExpirePredictions(expired Predicate, now int64, confirmed bool) error {
	pass.SetErasure(false)
	periods := pass.Predictions().Periods(predictionlog.ChunkPrefix)
	slices.SortFunc(periods, func(a, b predictionlog.Period) int { return a.Day.Compare(b.Day) })
	oldest := time.Unix(now, 0).Add(-predictionlog.Lifetime(pass.Schema())).AddDate(0, 0, -1)
	for _, p := range periods {
		if p.Day.Before(oldest) && (confirmed || p.Day.Equal(periods[0].Day)) {
			pass.DropPredictions(p.Prefix())
		}
	}
	var err error
	if expired != nil {
		err = pass.filterPredictions(predictionlog.ChunkPrefix,
			func(h *predictionlog.Header, e *predictionlog.Entry) bool {
				gone := expired(pass.AsRow(h, e))
				if gone {
					pass.Destroy()
				}
				return !gone
			})
	}
	if err != nil || !pass.HasWrites() {
		return err
	}
	return pass.Commit()
}

// DropPredictions removes the chunks whose names have the given prefix.
func (tx *Tx) DropPredictions(prefix string) {
	for _, name := range tx.ValueNames(prefix) {
		tx.RemoveValue(name)
	}
	tx.afterRemovingPredictions()
}

// filterPredictions keeps the entries, in the chunks with the given prefix, for which `keep` returns
// true. `keep` may edit them. The log must never prevent rows from being destroyed, so a chunk that
// is damaged, or for whose new version the disk has no room, is removed.
func (tx *Tx) filterPredictions(
	prefix string, keep func(*predictionlog.Header, *predictionlog.Entry) bool,
) (err error) {
	defer tx.afterRemovingPredictions()
	var old, kept []byte
	for _, name := range tx.ValueNames(prefix) {
		old, err = tx.ValueInto(old, name)
		if err != nil && !errors.Is(err, engine.ErrDamaged) {
			return err
		}
		kept = kept[:0]
		unreadable := predictionlog.Decode(old, func(h *predictionlog.Header, e *predictionlog.Entry) {
			if !keep(h, e) {
				return
			}
			if len(kept) == 0 {
				kept = append(kept, h.Encode()...)
			}
			kept = e.Append(kept)
		})
		switch {
		case unreadable == nil && bytes.Equal(old, kept):
		case len(kept) == 0 || !tx.HasRoom():
			tx.RemoveValue(name)
		default:
			if err := tx.PutValue(name, kept); err != nil {
				return err
			}
		}
	}
	return nil
}

// afterRemovingPredictions discards the cached keys, and the schemas that no chunk needs.
func (tx *Tx) afterRemovingPredictions() {
	tx.table.logged.Clear()
	used := map[string]bool{}
	for _, p := range tx.Predictions().Periods(predictionlog.ChunkPrefix) {
		used[predictionlog.SchemaPrefix+p.Schema] = true
	}
	for _, name := range tx.ValueNames(predictionlog.SchemaPrefix) {
		if !used[name] {
			tx.RemoveValue(name)
		}
	}
}

// dropReplacedPredictions removes the log that a table had before a restore.
func (tx *Tx) dropReplacedPredictions() {
	for _, name := range tx.Base().ValueNames(predictionlog.ChunkPrefix) {
		if !tx.ValueChanged(name) {
			tx.RemoveValue(name)
		}
	}
	tx.afterRemovingPredictions()
}

// FitPredictions destroys the log if the table's next schema turns it off or cannot match it.
func (tx *Tx) FitPredictions(next *schemas.Schema) {
	// The schema of a table without rows can change in any way.
	fits := next.LogPredictions && len(tx.Base().Imports) > 0 &&
		slices.Equal(KeyColumns(tx.Schema()), KeyColumns(next))
	if !fits && tx.HasPredictions() {
		tx.Destroy()
		tx.DropPredictions(predictionlog.ChunkPrefix)
	}
}
