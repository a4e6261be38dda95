package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/records"
	"choir.example/node/store/internal/engine"
)

// A row is filed under one import, which counts it, but several imports may have contained it. It
// stays until the last of them is deleted.

// List returns all imports, oldest first.
func (t *Table) List() []engine.Import {
	st := t.State()
	byID := engine.ImportsByID(st.Imports)
	exclusive := map[uint64]int{}
	for _, b := range st.Blocks {
		for origin, n := range b.Origins() {
			if only, ok := origin.OnlyImport(byID[b.ImportID].Order); ok {
				exclusive[only] += n
			}
		}
	}
	all := []engine.Import{}
	for _, r := range st.Imports {
		public := r.Public()
		public.Shared = min(max(r.Rows+r.Hidden-exclusive[r.Order], 0), r.Rows)
		all = append(all, public)
	}
	return all
}

// ErrNoImport means that the store has no import with the given ID.
var ErrNoImport = errors.New("there is no such import")

// Delete destroys an import's record, and the rows that no other import contained.
func (t *Table) Delete(id string) (engine.Import, error) {
	tx, err := t.Edit(context.Background())
	if err != nil {
		return engine.Import{}, err
	}
	defer tx.Abort()
	r := findImport(tx.Base(), id)
	if r == nil {
		return engine.Import{}, fmt.Errorf("delete import %q of %s: %w", id, t.Path(), ErrNoImport)
	}
	tx.Destroy()
	tx.SetErasure(true)
	d := &deletion{tx: tx, of: r, byID: engine.ImportsByID(tx.Base().Imports), result: r.Public(),
		byOrder: map[uint64]*engine.ImportRecord{}}
	for _, other := range tx.Base().Imports {
		d.byOrder[other.Order] = other
	}
	err = d.releaseRows()
	if err == nil {
		tx.DropImport(r.ID)
		err = cmp.Or(tx.clearLoggedHistory(), tx.pruneVocabularyIfRoom(context.Background()))
	}
	if err == nil {
		err = tx.Commit()
	}
	if err != nil {
		return engine.Import{}, fmt.Errorf("delete import %s of %s: %w", id, t.Path(), err)
	}
	return d.result, nil
}

// deletion takes one import out of the origins of all rows.
type deletion struct {
	tx      *Tx
	of      *engine.ImportRecord
	byID    map[string]*engine.ImportRecord
	byOrder map[uint64]*engine.ImportRecord
	result  engine.Import
	rows    engine.Rows
}

// releaseRows leaves only blocks to the import that can be dropped whole.
func (d *deletion) releaseRows() error {
	for _, b := range d.tx.Base().Blocks {
		own := b.ImportID == d.of.ID
		contained := false
		shared := false
		for origin := range b.Origins() {
			imports := origin.Imports(d.byID[b.ImportID].Order)
			contained = contained || slices.Contains(imports, d.of.Order)
			shared = shared || len(d.others(imports)) > 0
			// Earlier versions did not record that a later file repeated these rows.
			if own && origin.Source() == records.Loose {
				d.tx.ForgetDays(d.of)
			}
		}
		if own && !shared || !own && !contained {
			continue
		}
		err := d.tx.Read(b.Place, &d.rows)
		if engine.IsBlockError(err) {
			continue // damage must not keep an import from being deleted
		}
		if err == nil {
			err = d.releaseBlock(b)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// others returns the given imports, except the deleted one.
func (d *deletion) others(imports []uint64) []uint64 {
	return slices.DeleteFunc(imports, func(order uint64) bool { return order == d.of.Order })
}

// releaseBlock destroys the rows of d.rows that only the import contained. If the block is the
// import's own, it passes to the oldest import that contained any of the other rows.
func (d *deletion) releaseBlock(b *engine.Block) error {
	own := b.ImportID == d.of.ID
	filed := d.byID[b.ImportID].Order
	remaining := map[engine.Origin][]uint64{}
	var all []uint64
	for origin := range b.Origins() {
		remaining[origin] = d.others(origin.Imports(filed))
		all = append(all, remaining[origin]...)
	}
	heir := d.tx.Base().Import(b.ImportID)
	if own {
		heir = d.tx.Base().FindImport(
			func(r *engine.ImportRecord) bool { return slices.Contains(all, r.Order) })
	}
	if heir == nil {
		return nil // a repair has lost the other imports
	}
	origins := map[engine.Origin]engine.Origin{}
	for origin, imports := range remaining {
		origins[origin] = engine.WithImports(d.sourceAfter(origin, imports), imports, heir.Order)
	}
	d.rows.DeleteFunc(func(i int) bool {
		m := &d.rows.Meta[i]
		stays := len(remaining[engine.OriginOf(m)]) > 0
		engine.SetOrigin(m, origins[engine.OriginOf(m)])
		if own {
			// Only the feedback import has these.
			*m = engine.WithFeedbackKey(*m, engine.FeedbackKey{})
		}
		switch {
		case m.Hidden != 0:
		case own && stays:
			d.result.Shared++
		case !own && !stays:
			d.result.Rows++
		}
		return !stays
	})
	save := d.tx.Rewrite
	if d.rows.Len() == b.Len() && !(own && d.of.Feedback) {
		save = d.tx.Hide
	}
	if err := save(&d.rows); err != nil || !own {
		return err
	}
	d.tx.Reassign(b.Place, heir.ID)
	// Private jobs must still know how these rows depend on others.
	to := d.tx.EditImport(heir.ID)
	to.Inherited = to.Inherited || d.of.Inherited
	to.GroupsByPeriod = to.GroupsByPeriod || d.of.GroupsByPeriod
	to.UnstableSplit = to.UnstableSplit || hasUnstableSplit(d.of)
	return nil
}

// sourceAfter returns the source of a row that only the given imports keep. A row that was loose
// before the deleted file repeated it becomes loose again.
func (d *deletion) sourceAfter(origin engine.Origin, imports []uint64) records.Source {
	for _, order := range imports {
		if r := d.byOrder[order]; r == nil || r.Sourced {
			return origin.Source()
		}
	}
	return records.Loose
}

// dropUnusedImports removes those of the given imports that have no row left, and contained none of
// the remaining rows. An import that has lost rows to damage is kept, because those may be
// restored.
func (tx *Tx) dropUnusedImports(candidates map[uint64]bool) {
	if len(candidates) == 0 {
		return
	}
	byID := engine.ImportsByID(tx.Imports())
	seen := map[engine.Origin]bool{}
	for _, b := range tx.Blocks() {
		delete(candidates, byID[b.ImportID].Order)
		for origin := range b.Origins() {
			if seen[origin] {
				continue
			}
			seen[origin] = true
			for _, order := range origin.Imports(byID[b.ImportID].Order) {
				delete(candidates, order)
			}
		}
	}
	for _, r := range tx.Imports() {
		if candidates[r.Order] && r.Lost == 0 {
			tx.DropImport(r.ID)
		}
	}
}

// findImport looks up an import by its ID, or by a unique prefix of at least 4 characters. It
// returns nil if there is no match.
func findImport(st *engine.State, id string) *engine.ImportRecord {
	if id == engine.FeedbackID {
		return st.Feedback()
	}
	if r := st.Import(id); r != nil || len(id) < 4 {
		return r
	}
	var found []*engine.ImportRecord
	for _, r := range st.Imports {
		if strings.HasPrefix(r.ID, id) {
			found = append(found, r)
		}
	}
	if len(found) != 1 {
		return nil
	}
	return found[0]
}
