package table

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/records"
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

// AsRow converts a logged prediction for a Predicate. The results are valid until the next call.
func (pass *RowPass) AsRow(
	h *predictionlog.Header, e *predictionlog.Entry,
) (schemas.Row, *engine.Meta) {
	pass.row = append(pass.row[:0], pass.Shape().Blank...)
	pass.meta = engine.Meta{Arrived: e.At, Aliases: e.Aliases}
	h.SetIdentity(pass.Schema(), pass.row, e)
	return pass.row, &pass.meta
}

// SearchPredictions starts a search for the logged predictions of some of the table's rows.
func (tx *Tx) SearchPredictions() *predictionlog.Search {
	return predictionlog.NewSearch(tx.Predictions(), NewMatcher(tx.Schema(), tx.Value))
}

// removePredictions removes the predictions that a predicate selects, and those of removed rows.
func (pass *RowPass) removePredictions(
	gone Predicate, of *predictionlog.Search, removedRows bool,
) error {
	found := of.Found()
	if !pass.WholeOwners {
		if err := pass.spareRemainingLines(of, found); err != nil {
			return err
		}
	}
	return pass.filterPredictions(predictionlog.ChunkPrefix,
		func(h *predictionlog.Header, e *predictionlog.Entry) bool {
			if removedRows {
				e.History = nil
			}
			return !found[e.Key] && !gone(pass.AsRow(h, e))
		})
}

// spareRemainingLines deletes from `found` the predictions that still have a line in their record.
// An import exchanges a line whose inputs have changed, and the log must show that change.
func (pass *RowPass) spareRemainingLines(
	of *predictionlog.Search, found map[predictionlog.Key]bool,
) error {
	remaining, first, last := of.InSameRecords()
	if remaining == nil {
		return nil
	}
	blocks := slices.DeleteFunc(pass.Blocks(), func(b *engine.Block) bool {
		return !b.Times().MayOverlap(first-records.LongestDay, last+records.LongestDay)
	})
	err := pass.EachBlock(blocks, func(_ *engine.Block, rows *engine.Rows) error {
		for i := range rows.Len() {
			if m := &rows.Meta[i]; m.Hidden&(HiddenErased|HiddenObsolete) == 0 {
				remaining.Add(rows.Row(i), m.Aliases)
			}
		}
		return nil
	})
	for key := range remaining.Found() {
		delete(found, key)
	}
	return err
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
			kept = h.Append(kept, e)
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
	mayFit := next.LogPredictions && len(tx.Base().Imports) > 0
	if tx.HasPredictions() && !(mayFit && filesAlike(tx.Schema(), next)) {
		tx.Destroy()
		tx.DropPredictions(predictionlog.ChunkPrefix)
	}
}

// filesAlike reports whether two schemas of a table file predictions under the same records.
func filesAlike(a, b *schemas.Schema) bool {
	if a.Problem() == schemas.Totals && b.Problem() == schemas.Totals { // forecasts are not filed by order
		return slices.Equal(KeyColumns(a), KeyColumns(b))
	}
	return records.KindOf(a) == records.KindOf(b) &&
		slices.Equal(predictionlog.RecordColumns(a), predictionlog.RecordColumns(b))
}
