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

// blockedRows holds the rows of a file that tombstones exclude. The table may contain copies of
// these rows that were stored before it had an owner column, so that the erasure could not find
// them. A blocked row is never stored and cannot backfill its copy's owner, so the import destroys
// the copy instead.
//
// Only a stored row without a row owner can be a copy. If it has a key, it is a copy if a blocked
// row has the same key. If it has no key, it is a copy if it has the values of a blocked row and
// belongs to one of these imports:
//
//   - an import of the same file, or
//   - an import that overlaps the file and has no owners at all.
//
// In other imports, a row without an owner belongs to an anonymous (guest) customer.
type blockedRows struct {
	tx   *table.Tx
	keys map[keyindex.Key]bool
	rows stagedRows // staged but never committed; rows.to is nil until the first row

	// The compare method sets these fields:
	//
	//   - stored holds the blocked rows that equal a stored row.
	//   - blocks holds the blocks that may contain copies of those rows.
	//   - kinds holds the sets of columns that possible copies lack, in the format of
	//     missingIdentifiers.
	stored bitset
	blocks []*engine.Block
	kinds  map[string]bool
}

// noteBlocked records a row that a tombstone has excluded.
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
	if f.baseSchema.Check(row) != nil { // the row has a new value, so no stored row can equal it
		return nil
	}
	return b.rows.add(row, engine.Held)
}

// compare finds the blocked rows that may have a stored copy without a key. It must run before the
// admitted rows are merged, because detecting an overlap needs the whole file. Admitted rows are
// matched first, so that a blocked row is never matched with an equal row of an anonymous customer.
// The old argument is the earlier import of the same file content, or nil. The transaction must
// hold the lock.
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
		trusts: func(v overlap.Verdict) bool { // same criteria as in the backfills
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

// findKinds examines the stored rows that have neither a key nor an owner, and so can be identified
// only by their values. It records in b.kinds which columns they lack. It returns the set of
// imports in which at least one row has all its owners.
func (b *blockedRows) findKinds(
	ctx context.Context, blocks []*engine.Block,
) (map[string]bool, error) {
	kindOf, owners := unidentified(b.tx.Schema()), forget.OwnersOf(b.tx.Schema())
	owned := map[string]bool{}
	b.kinds = map[string]bool{}
	pass := b.tx.NewPass(ctx) // damaged blocks are reported separately and do not fail the import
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

// unidentified returns a function that classifies rows. For a row that lacks an owner and has no
// key, the function returns the list of missing columns (see missingIdentifiers). For any other
// row, it returns "".
func unidentified(schema *schemas.Schema) func(schemas.Row) string {
	owners, lacks, keyed := forget.OwnersOf(schema), missingIdentifiers(schema), schema.Keyed()
	return func(row schemas.Row) string {
		if names, keyless := lacks(row); owners.Lacks(row) && keyless == keyed {
			return string(names)
		}
		return ""
	}
}

// destroyCopies discards the blocked rows and marks their stored copies for destruction at commit.
// It returns the number of copies. Call it after compare and the merge.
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

// equalRows matches blocked rows with stored rows that still have no owner after the merge. It
// returns the stored rows, each encoded as place<<16|index.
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

// hideCopies marks stored rows as erased, and returns their number. It marks the rows in the given
// set (from equalRows), and the rows that have the key of a blocked row but no owner.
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

// commitBlocked finishes the import of a file from which no row was admitted. It returns the number
// of stored copies of blocked rows that it destroyed.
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
	f.tx.UseSchema(f.tx.Base().Schema) // blocked rows must not extend the schema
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
