package ingest

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/reasons"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// splitWarnings returns the record's warnings that do not match, with their codes, and the codes
// of those that do. numbers has the table's numeric columns.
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

// saveWarnings writes the results of a file's review into its record. That is nil if the file has
// only replaced rows; the newest import then stands for it.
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
	replaceWarnings(r, &f.src, tx.Now())
}

func mergeNotes(old, later validate.Notes) validate.Notes {
	all := validate.Notes{}
	maps.Copy(all, old)
	maps.Copy(all, later)
	return all
}

// confirmStoredWarnings confirms the stored jumps that are like those which a review has confirmed.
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

// replaceWarnings replaces the warnings of a record, if a review has any.
func replaceWarnings(r *engine.ImportRecord, src *Source, now time.Time) {
	const limit = 3 // a record is written again with each single row
	var kept []string
	var codes []reasons.Warning
	pending := map[string]validate.Pending{}
	for _, d := range src.CSV.Review.Warned {
		if d.Kind == validate.Notation || len(kept) == limit { // those quote values
			continue
		}
		d.Hint = ""
		kept, codes = append(kept, d.Text(src.Name)), append(codes, d.ID())
		if p, old := d.Pending, r.Pending[d.Column]; p.Rows > 0 {
			// earlier batches are still wrong
			if hasRecentWarnings(r, now) && old.Small == p.Small {
				p.Rows, p.Mended = p.Rows+old.Rows, old.Mended
			}
			pending[d.Column] = p
		}
	}
	if kept != nil {
		r.Warnings, r.Codes, r.WarnedAt, r.Pending = kept, codes, now.Unix(), pending
	}
}

// confirmWarnings clears the warnings of an import whose file was sent again and confirmed.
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

// Warnings returns the warnings with which rows were stored recently.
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

// confirms reports whether a repeated batch confirms stored warnings. Lost rows come back first.
func (b *batchWriter) confirms(tx *table.Tx) bool {
	r := b.findImport(tx)
	return b.src.CSV.AsIs && r != nil && len(r.Warnings) > 0 && r.Lost == 0
}

// confirm clears the warnings about the batch's import, and lets later rows be like the batch.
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

// saveWarnings writes the results of a batch's review into its import, and notes its last rows.
func (b *batchWriter) saveWarnings(tx *table.Tx) {
	review, m := b.src.CSV.Review, b.history
	m.mu.Lock()
	defer m.mu.Unlock()
	confirmStoredWarnings(tx, review)
	if b.corrects { // the sample of the past has the wrong numbers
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

// corrections clears the warnings about stored rows that a transaction replaces by corrected ones.
type corrections struct {
	tx     *table.Tx
	warned []string       // ids of the imports that show warnings about numbers, newest first
	places map[string]int // of the numbers in a row
	found  bool           // whether a number was corrected
}

// newCorrections needs a transaction that holds the lock.
func newCorrections(tx *table.Tx) corrections {
	k := corrections{tx: tx}
	for _, r := range slices.Backward(tx.Imports()) {
		if len(r.Pending) > 0 && hasRecentWarnings(r, tx.Now()) {
			k.warned, k.places = append(k.warned, r.ID), numberColumns(tx.Schema(), tx.Shape())
		}
	}
	return k
}

// observe takes a replaced row of the block at a place. The row counts for the warning of its own
// import, or else for the newest one, since that file may have replaced the rows of other imports.
func (k *corrections) observe(place uint64, before, after schemas.Row) {
	for name, at := range k.places {
		if sameValue(before[at], after[at]) {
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

// countCorrection counts a corrected number, and clears the column's warning after the last. Older
// states share the maps and the list, so it replaces them.
func countCorrection(r *engine.ImportRecord, column string, numbers map[string]int) {
	r.Pending = maps.Clone(r.Pending)
	p := r.Pending[column]
	p.Mended++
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
