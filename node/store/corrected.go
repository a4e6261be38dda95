package store

import (
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/reasons"
)

// corrections ends the doubts about stored rows that a change replaces by corrected ones.
type corrections struct {
	c       *change
	doubted []string       // ids of the imports that show doubts about numbers, newest first
	places  map[string]int // of the numbers in a row
	found   bool           // whether a number was corrected
}

// newCorrections needs a change that holds the lock.
func (c *change) newCorrections() corrections {
	k := corrections{c: c}
	for _, r := range slices.Backward(c.allImports()) {
		if len(r.Pending) > 0 && r.shows(c.s.now()) {
			k.doubted, k.places = append(k.doubted, r.ID), numberColumns(c.schema, c.shape)
		}
	}
	return k
}

// see takes a replaced row of the block at a place. The row counts for the doubt of its own import
// or else for the newest one, since a doubted file may have replaced the rows of other imports.
func (k *corrections) see(place uint64, before, after schemas.Row) {
	for name, at := range k.places {
		if sameValue(before[at], after[at]) {
			continue
		}
		var found *record
		for _, id := range k.doubted {
			r := k.c.ownImport(id)
			if r.Pending[name].Corrects(before[at], after[at]) &&
				(found == nil || id == k.c.block(place).owner) {
				found = r
			}
		}
		if found != nil {
			found.correct(name, k.places)
			k.found = true
		}
	}
}

// correct counts a corrected number, and ends the column's doubt after the last. Older states
// share the maps and the list, so it replaces them.
func (r *reviewed) correct(column string, numbers map[string]int) {
	r.Pending = maps.Clone(r.Pending)
	p := r.Pending[column]
	p.Mended++
	r.Pending[column] = p
	if !p.Ended() {
		return
	}
	delete(r.Pending, column)
	r.Doubts, r.Codes, _ = r.splitWarnings(numbers,
		func(w reasons.Warning) bool { return w.Column == column })
	if note := r.Notes[column]; note.Jumped && !note.Confirmed {
		note.Jumped, note.Part = false, false
		r.Notes = merged(r.Notes, validate.Notes{column: note})
	}
}
