package ingest

import (
	"context"
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/keyindex"
	"choir.example/node/store/internal/overlap"
	"choir.example/node/store/internal/table"
)

// blockedRows are the rows of a file that tombstones keep out. The table may hold copies of them
// from before it had its owner column, which the erasure could not find. A blocked row cannot give
// its copy an owner, so the import destroys the copy.
//
// A copy is a stored row that lacks an owner, and has the key of a blocked row. If it has no key,
// it has the values of one, and belongs to an import of the same file, or to one that the file
// overlaps and in which no row has an owner. In other imports a row without an owner is a guest's.
type blockedRows struct {
	tx   *table.Tx
	keys map[keyindex.Key]bool
	rows stagedRows // in an import that is never committed; rows.to is nil before the first row

	// Set by compare: the rows that equal a stored one, the blocks in which their copies may be,
	// and the combinations of columns that possible copies lack, as missingIdentifiers names them.
	stored bitset
	blocks []*engine.Block
	kinds  map[string]bool
}

// noteBlocked remembers a row that a tombstone has kept out.
func (f *fileWriter) noteBlocked(row schemas.Row) error {
	b := &f.blocked
	if b.rows.to == nil {
		b.tx, b.keys = f.tx, map[keyindex.Key]bool{}
		b.rows = stagedRows{tx: f.tx, to: f.tx.NewImport(f.src.Name, engine.DefaultShares())}
	}
	if f.upsert != nil {
		if key, ok := table.RowKey(f.upsert.keys, row); ok {
			b.keys[key] = true
		}
	}
	if f.baseSchema.Check(row) != nil { // it has a new value, so no stored row equals it
		return nil
	}
	return b.rows.add(row, engine.Held)
}

// compare finds the blocked rows that the table may hold without their keys. It must run before the
// admitted rows are merged, because only the whole file shows an overlap. Admitted rows are paired
// first, so that a blocked row never takes the equal row of a guest. old is the earlier import of
// the same bytes, or nil. The transaction must hold the lock.
func (b *blockedRows) compare(
	ctx context.Context, admitted *stagedRows, old *engine.ImportRecord, absent []string,
) error {
	if b.rows.rows == 0 {
		return nil
	}
	keyed := b.tx.Schema().Keyed()
	sameFile := old != nil && !keyed
	blocks := slices.DeleteFunc(slices.Clone(b.tx.Base().InOrder()),
		func(one *engine.Block) bool { return sameFile && one.ImportID != old.ID })
	owned, err := b.findKinds(ctx, blocks)
	blocks = slices.DeleteFunc(blocks,
		func(one *engine.Block) bool { return !sameFile && owned[one.ImportID] })
	if err != nil || len(b.kinds) == 0 || len(blocks) == 0 {
		return err
	}
	whole := func(each func(int, schemas.Row) error) error {
		if err := admitted.each(each); err != nil {
			return err
		}
		return b.rows.each(func(n int, row schemas.Row) error { return each(admitted.rows+n, row) })
	}
	m := &rowMatcher{tx: b.tx, file: whole, absent: absent, blocks: blocks,
		includes: func(_ schemas.Row, m *engine.Meta) bool {
			return m.Hidden&table.HiddenErased == 0
		},
		skips: func(c *schemas.Column) bool { return c.Owner || c.Kind == schemas.Key },
		trusts: func(v overlap.Verdict) bool { // as in the backfills
			return sameFile || v.Overlaps ||
				v.Distinct && (keyed || v.Equal == admitted.rows+b.rows.rows)
		}}
	b.stored = bitset{}
	overlapped := map[string]bool{}
	err = m.run(ctx, func(n, stored uint64) error {
		overlapped[b.tx.Base().Block(stored>>16).ImportID] = true
		if n >= uint64(admitted.rows) {
			b.stored.add(n - uint64(admitted.rows))
		}
		return nil
	})
	b.blocks = slices.DeleteFunc(blocks,
		func(one *engine.Block) bool { return !overlapped[one.ImportID] })
	return err
}

// findKinds notes which columns the stored rows lack that only their values can identify. It
// returns the imports in which some row has its owners.
func (b *blockedRows) findKinds(
	ctx context.Context, blocks []*engine.Block,
) (map[string]bool, error) {
	kindOf, owners := unidentified(b.tx.Schema()), forget.OwnersOf(b.tx.Schema())
	owned := map[string]bool{}
	b.kinds = map[string]bool{}
	pass := b.tx.NewPass(ctx) // damage is a gap of its own, and stops no import
	return owned, pass.EachBlock(blocks, func(one *engine.Block, rows *engine.Rows) error {
		for i := range rows.Len() {
			if !owners.Lacks(rows.Row(i)) {
				owned[one.ImportID] = true
			} else if kind := kindOf(rows.Row(i)); kind != "" {
				b.kinds[kind] = true
			}
		}
		return nil
	})
}

// unidentified returns a function that gives the result of missingIdentifiers for a row with
// neither all its owners nor a key, and "" for any other row.
func unidentified(schema *schemas.Schema) func(schemas.Row) string {
	owners, lacks, keyed := forget.OwnersOf(schema), missingIdentifiers(schema), schema.Keyed()
	return func(row schemas.Row) string {
		if names, keyless := lacks(row); owners.Lacks(row) && keyless == keyed {
			return string(names)
		}
		return ""
	}
}

// destroyCopies runs after compare and the merge. It drops the blocked rows, makes the commit
// destroy their copies, and returns the number of these.
func (b *blockedRows) destroyCopies(ctx context.Context, absent []string) (int, error) {
	if b.rows.to == nil {
		return 0, nil
	}
	copies, err := b.equalRows(ctx, absent)
	if err != nil {
		return 0, err
	}
	b.tx.DropImport(b.rows.to.Import.ID)
	if len(copies)+len(b.keys) == 0 {
		return 0, nil
	}
	pass := b.tx.NewPass(ctx)
	found, err := b.hideCopies(pass, copies)
	if err != nil || found == 0 {
		return 0, err
	}
	b.tx.Destroy()
	b.tx.SetErasure(true)
	_, err = pass.RemoveRows(
		func(_ schemas.Row, m *engine.Meta) bool { return m.Hidden&table.HiddenErased != 0 })
	if err != nil {
		return 0, err
	}
	return found, b.tx.PruneVocabulary(ctx)
}

// equalRows pairs blocked rows with stored rows that the merge has left without an owner, and
// returns the latter as place<<16|index.
func (b *blockedRows) equalRows(ctx context.Context, absent []string) (bitset, error) {
	copies, kindOf := bitset{}, unidentified(b.tx.Schema())
	if len(b.stored) == 0 {
		return copies, nil
	}
	skipped := bitset{}
	for n := range uint64(b.rows.rows) {
		if !b.stored.has(n) {
			skipped.add(n)
		}
	}
	for _, kind := range slices.SortedFunc(maps.Keys(b.kinds), fewerNames) {
		m := &rowMatcher{tx: b.tx, file: b.rows.without(skipped), absent: absent, blocks: b.blocks,
			includes: func(row schemas.Row, _ *engine.Meta) bool { return kindOf(row) == kind },
			skips:    namedIn(kind), trusts: func(overlap.Verdict) bool { return true }}
		err := m.run(ctx, func(n, stored uint64) error {
			skipped.add(n)
			copies.add(stored)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return copies, nil
}

// hideCopies marks the equal rows as erased, and the rows that have a blocked key and lack an
// owner. It returns their number.
func (b *blockedRows) hideCopies(pass *table.RowPass, equal bitset) (found int, err error) {
	owners, keys := forget.OwnersOf(b.tx.Schema()), schemas.NewKeys(b.tx.Schema())
	hasBlockedKey := func(row schemas.Row) bool {
		if keys == nil || !owners.Lacks(row) {
			return false
		}
		key, ok := table.RowKey(keys, row)
		return ok && b.keys[key]
	}
	err = pass.EachBlock(pass.Blocks(), func(one *engine.Block, rows *engine.Rows) error {
		before := found
		for i := range rows.Len() {
			if equal.has(one.Place<<16|uint64(i)) || hasBlockedKey(rows.Row(i)) {
				rows.Meta[i].Hidden |= table.HiddenErased
				found++
			}
		}
		if found == before {
			return nil
		}
		return pass.Hide(rows)
	})
	return found, err
}

// commitBlocked ends the import of a file of which no row was admitted. It returns the number of
// copies that it has destroyed.
func (f *fileWriter) commitBlocked(
	ctx context.Context, digest string, absent []string,
) (int, error) {
	defer f.tx.Abort()
	if f.gate.Blocked == 0 {
		return 0, nil
	}
	if err := f.tx.Lock(ctx); err != nil {
		return 0, err
	}
	f.tx.UseSchema(f.tx.Base().Schema) // blocked rows do not grow it
	f.tx.DropImport(f.file.to.Import.ID)
	old := importOfFile(f.tx.Base(), digest, &f.src)
	if err := f.blocked.compare(ctx, &f.file, old, absent); err != nil {
		return 0, err
	}
	erased, err := f.blocked.destroyCopies(ctx, absent)
	if err != nil || erased == 0 {
		return 0, err
	}
	return erased, f.tx.Commit()
}
