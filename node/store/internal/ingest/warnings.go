package ingest

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/reasons"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// splitWarnings divides an import's validation warnings according to the predicate `matches`. The
// results `texts` and `codes` hold the warnings that do not match, in text and in structured form.
// The result `matched` holds the others.
//
// `numbers` holds the table's numeric columns. They are needed to decode warnings that were stored
// only as text.
func splitWarnings(
	r *engine.ImportRecord, numbers map[string]int, matches func(reasons.Warning) bool,
) (texts []string, codes, matched []reasons.Warning) {
	for i, text := range r.Warnings {
		var w reasons.Warning
		if len(r.Codes) == len(r.Warnings) {
			w = r.Codes[i]
		} else {
			w = reasons.DecodeWarning(text, maps.Keys(numbers))
		}
		if matches(w) {
			matched = append(matched, w)
		} else {
			texts, codes = append(texts, text), append(codes, w)
		}
	}
	return texts, codes, matched
}

// hasRecentWarnings reports whether the warnings are recent enough to be shown.
func hasRecentWarnings(r *engine.ImportRecord, now time.Time) bool {
	return now.Sub(time.Unix(r.WarnedAt, 0)) < warningLife
}

// saveWarnings stores the results of a file's validation in its import record r. If the file only
// replaced rows, r is nil and the newest import is used instead.
func (f *fileWriter) saveWarnings(r *engine.ImportRecord) {
	tx, review := f.tx, f.src.CSV.Review
	if review == nil || len(review.Notes)+len(review.Warned) == 0 {
		return
	}
	confirmStoredWarnings(tx, review)
	f.history.invalidate()
	notes := maps.Clone(review.Notes)
	if all := tx.Imports(); r == nil && len(all) > 0 {
		maps.DeleteFunc(notes, func(_ string, note validate.Note) bool { return note.Absent })
		r = tx.EditImport(all[len(all)-1].ID)
	}
	if r == nil {
		return
	}
	r.Notes = mergeNotes(r.Notes, notes)
	replaceWarnings(r, f.src, tx.Now())
}

func mergeNotes(old, later validate.Notes) validate.Notes {
	all := validate.Notes{}
	maps.Copy(all, old)
	maps.Copy(all, later)
	return all
}

// confirmStoredWarnings clears the stored warnings that new rows have shown to be unnecessary.
// These are warnings about a sudden change in the scale of a column's values, which the new rows
// confirm. `review` is the result of validating the new rows.
func confirmStoredWarnings(tx *table.Tx, review *validate.Review) {
	for _, r := range tx.Imports() {
		if len(r.Warnings) == 0 {
			continue
		}
		left, codes, settled := splitWarnings(r, numberColumns(tx.Schema(), tx.Shape()),
			review.Confirms)
		notes := validate.Notes{}
		for _, w := range settled {
			note := r.Notes[w.Column]
			note.Confirmed = note.Jumped
			if r.Open {
				note.Since = r.WarnedAt
			}
			notes[w.Column] = note
		}
		if len(notes) > 0 {
			r = tx.EditImport(r.ID)
			r.Warnings, r.Codes = left, codes
			r.Notes, r.Pending = mergeNotes(r.Notes, notes), maps.Clone(r.Pending)
			for column := range notes {
				delete(r.Pending, column)
			}
		}
	}
}

// replaceWarnings stores the validation warnings about the source in import record r, in place of
// the record's old warnings. If the source has no warnings to store, the old warnings are kept.
func replaceWarnings(r *engine.ImportRecord, src *Source, now time.Time) {
	// Store only a few warnings, because the import's record is rewritten every time a row is
	// appended to it.
	const limit = 3
	var kept []string
	var codes []reasons.Warning
	pending := map[string]validate.Pending{}
	for _, d := range src.CSV.Review.Warned {
		// Warnings of kind Notation are never stored, because their text quotes row values.
		if d.Kind == validate.Notation || len(kept) == limit {
			continue
		}
		d.Hint = ""
		kept, codes = append(kept, d.Text(src.Name)), append(codes, d.ID())
		if p, old := d.Pending, r.Pending[d.Column]; p.Rows > 0 {
			// The column may already have a recent warning about the same problem, which the new
			// warning replaces. Keep the old warning's counts, because the values that it flagged
			// still need correcting.
			if hasRecentWarnings(r, now) && old.Small == p.Small {
				p.Rows, p.Corrected = p.Rows+old.Rows, old.Corrected
			}
			pending[d.Column] = p
		}
	}
	if kept != nil {
		r.Warnings, r.Codes, r.WarnedAt, r.Pending = kept, codes, now.Unix(), pending
	}
}

// confirmWarnings clears the validation warnings of an import. It is called when the user imports
// the same file again with the AsIs option, which confirms that its values are correct.
func (im *Importer) confirmWarnings(ctx context.Context, id string) error {
	tx, err := im.table.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	r := tx.EditImport(id)
	if r == nil || r.Warnings == nil {
		return nil
	}
	r.ValidationResult = engine.ValidationResult{Notes: maps.Clone(r.Notes)}
	for name, note := range r.Notes {
		note.Confirmed = note.Jumped
		r.Notes[name] = note
	}
	return tx.Commit()
}

// Warnings returns the validation warnings of recently stored rows.
func (im *Importer) Warnings() (all []string) {
	for _, r := range im.table.State().Imports {
		at := time.Unix(r.WarnedAt, 0).UTC()
		if !hasRecentWarnings(r, im.table.Now()) || r.Rows == 0 {
			continue
		}
		for _, text := range r.Warnings {
			all = append(all, "import "+r.Public().ID+" of "+at.Format(time.DateOnly)+": "+text)
		}
	}
	return all
}

// confirms reports whether a batch that was sent again should clear the validation warnings of its
// import. The batch must have the AsIs option, with which the user confirms that the values are
// correct. The result is false if damage has destroyed some of the import's rows, because those
// rows must be restored first.
func (b *batchWriter) confirms(tx *table.Tx) bool {
	r := b.findImport(tx)
	return b.src.CSV.AsIs && r != nil && len(r.Warnings) > 0 && r.Lost == 0
}

// confirm clears the warnings of the batch's import, so that later rows like those of the batch are
// accepted without a warning.
func (b *batchWriter) confirm(tx *table.Tx) error {
	r, review := tx.EditImport(b.findImport(tx).ID), b.src.CSV.Review
	r.ValidationResult = engine.ValidationResult{Notes: r.Notes.With(review.Notes,
		cmp.Or(b.firstStored, r.WarnedAt))}
	if err := tx.Commit(); err != nil {
		return err
	}
	b.history.invalidate()
	return nil
}

// saveWarnings stores a batch's validation results in the batch's import record. It also caches the
// batch's last values, which are used to validate the next batch.
func (b *batchWriter) saveWarnings(tx *table.Tx) {
	review, m := b.src.CSV.Review, b.history
	m.mu.Lock()
	defer m.mu.Unlock()
	confirmStoredWarnings(tx, review)
	// If the batch corrected values that had caused a warning, the cached statistics still include
	// the wrong values. Force a reload of the statistics.
	if b.corrects {
		m.left = 0
	}
	if r := b.findImport(tx); r != nil && len(b.After) > 0 {
		notes := r.Notes.With(review.Notes, b.arrived)
		changed := !maps.Equal(notes, r.Notes)
		if changed {
			m.left = 0
		}
		if changed || len(review.Warned) > 0 {
			r = tx.EditImport(r.ID)
			r.Notes = notes
			replaceWarnings(r, b.src, time.Unix(b.arrived, 0))
		}
	}
	recent := map[string][]float64{}
	for name, at := range numberColumns(tx.Schema(), tx.Shape()) {
		values := slices.Clone(m.recent[name])
		for _, row := range b.After[max(0, len(b.After)-recentRows):] {
			if math.Abs(row[at]) > 0 {
				values = append(values, row[at])
			}
		}
		recent[name] = values[max(0, len(values)-recentRows):]
	}
	m.recent, m.left = recent, m.left-len(b.After)
}

// corrections is a type that tracks the rows that a transaction replaces with corrected versions.
// It clears the validation warnings about those rows.
type corrections struct {
	tx     *table.Tx
	warned []string       // IDs of imports with active warnings about numbers, newest first
	places map[string]int // offset of each numeric column in a row
	found  bool           // at least one number was corrected
}

// newCorrections returns a tracker for the values that transaction tx corrects. The transaction
// must hold the table's lock.
func newCorrections(tx *table.Tx) corrections {
	k := corrections{tx: tx}
	for _, r := range slices.Backward(tx.Imports()) {
		if len(r.Pending) > 0 && hasRecentWarnings(r, tx.Now()) {
			k.warned, k.places = append(k.warned, r.ID), numberColumns(tx.Schema(), tx.Shape())
		}
	}
	return k
}

// observe records that a row was replaced. `place` is the position of the row's block. If the new
// row corrects a value that caused a validation warning, the correction counts towards clearing
// that warning.
//
// If several imports have a matching warning, observe prefers the import that holds the row, and
// otherwise uses the newest one. A different import can have the warning if its file overwrote the
// row with the wrong value.
func (k *corrections) observe(place uint64, before, after schemas.Row) {
	for name, at := range k.places {
		if records.SameValue(before[at], after[at]) {
			continue
		}
		var found *engine.ImportRecord
		for _, id := range k.warned {
			r := k.tx.EditImport(id)
			if r.Pending[name].Corrects(before[at], after[at]) &&
				(found == nil || id == k.tx.Block(place).ImportID) {
				found = r
			}
		}
		if found != nil {
			countCorrection(found, name, k.places)
			k.found = true
		}
	}
}

// countCorrection records that one flagged value in a column was corrected. Once enough values are
// corrected, it clears the import's warning about that column. It copies the record's maps and
// slices before changing them, because older snapshots of the table share them.
func countCorrection(r *engine.ImportRecord, column string, numbers map[string]int) {
	r.Pending = maps.Clone(r.Pending)
	p := r.Pending[column]
	p.Corrected++
	r.Pending[column] = p
	if !p.Ended() {
		return
	}
	delete(r.Pending, column)
	r.Warnings, r.Codes, _ = splitWarnings(r, numbers,
		func(w reasons.Warning) bool { return w.Column == column })
	if note := r.Notes[column]; note.Jumped && !note.Confirmed {
		note.Jumped, note.Part = false, false
		r.Notes = mergeNotes(r.Notes, validate.Notes{column: note})
	}
}
