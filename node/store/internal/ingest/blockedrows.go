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

// blockedRows holds the rows of a file that are not imported because their owner was erased. The
// table may still contain copies of these rows, imported before the table had an owner column. The
// erasure could not find those copies, so the current import destroys them.
//
// Only a stored row without an owner can be a copy. A stored row with a key is a copy if a blocked
// row has the same key. A stored row without a key is a copy if it has the same values as a blocked
// row and came from one of these imports:
//
//   - an earlier import of the same file;
//   - an import that overlaps the file and in which no row has an owner.
//
// In all other imports, a row without an owner is assumed to belong to an anonymous (guest)
// customer.
type blockedRows struct {
	tx   *table.Tx
	keys map[keyindex.Key]bool
	// `rows` holds the blocked rows in a temporary import, which is never committed. The field
	// rows.to, which writes to that import, is nil until the first row is blocked.
	rows stagedRows

	// The `compare` method sets these fields:
	//
	//   - `stored` holds the blocked rows that equal a row in the table.
	//   - `blocks` lists the table's storage blocks that may contain copies of those rows.
	//   - `kinds` records which key and owner columns the possible copies lack. It has one entry
	//     for each combination of missing columns (see missingIdentifiers).
	stored bitset
	blocks []*engine.Block
	kinds  map[string]bool
}

// noteBlocked records a row that is not imported because its owner was erased, so that stored
// copies of the row can be found and destroyed.
func (f *fileWriter) noteBlocked(row schemas.Row) error {
	b := &f.blocked
	if b.rows.to == nil {
		b.tx, b.keys = f.tx, map[keyindex.Key]bool{}
		b.rows = stagedRows{tx: f.tx, to: f.tx.NewImport(f.src.Name, engine.DefaultShares())}
	}
	if f.upsert != nil && f.upsert.keys != nil {
		if key, ok := table.RowKey(f.upsert.keys, row); ok {
			b.keys[key] = true
		}
	}
	// If the row does not fit the table's existing schema, it has a value that the table has never
	// stored. No stored row can equal it, so there is nothing to compare.
	if schemas.CheckStored(f.baseSchema, row) != nil {
		return nil
	}
	return b.rows.add(row, engine.Held)
}

// compare finds the blocked rows of which the table may hold a copy that has no key. `admitted`
// holds the file's other rows, which will be imported. `old` is the earlier import of the same file
// content, or nil. The transaction must hold the edit lock.
//
// Call compare before the admitted rows are merged into the table, because it needs the whole file
// to detect an overlap with an earlier import.
//
// The admitted rows are matched with stored rows before the blocked rows are. Otherwise, an
// anonymous customer's stored row could be mistaken for a copy of a blocked row.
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
		// Rows of the file may equal rows of an earlier import by coincidence. Treat equal rows as
		// copies only if a coincidence is unlikely. An import applies the same test before it fills
		// in the missing keys and owners of stored rows.
		trusts: func(v overlap.Verdict) bool {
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

// findKinds scans the stored rows that have neither a key nor an owner. For each such row, it adds
// the combination of missing key and owner columns to b.kinds. It returns the ids of the imports
// that contain at least one row with a known owner.
func (b *blockedRows) findKinds(
	ctx context.Context, blocks []*engine.Block,
) (map[string]bool, error) {
	kindOf, owners := unidentified(b.tx.Schema()), forget.OwnersOf(b.tx.Schema())
	owned := map[string]bool{}
	b.kinds = map[string]bool{}
	// This pass over the rows skips damaged blocks. They are reported separately, and do not make
	// the import fail.
	pass := b.tx.NewPass(ctx)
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

// unidentified returns a test for rows that have neither an owner nor a key. For such a row, the
// test returns the names of the missing columns (see missingIdentifiers). For any other row, it
// returns "".
func unidentified(schema *schemas.Schema) func(schemas.Row) string {
	owners, lacks, keyed := forget.OwnersOf(schema), missingIdentifiers(schema), schema.Keyed()
	return func(row schemas.Row) string {
		if names, keyless := lacks(row); owners.Lacks(row) && keyless == keyed {
			return string(names)
		}
		return ""
	}
}

// destroyCopies finds the stored copies of the blocked rows, and arranges for the commit to destroy
// them. It discards the blocked rows themselves, and returns the number of copies. Call it after
// compare, and after the file's other rows have been merged into the table.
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

// equalRows returns the set of stored rows that have no owner and equal a blocked row. The set
// identifies each row as block<<16 | index, where `block` is the sequence number of the row's
// storage block. Call equalRows after the file's other rows have been merged into the table.
func (b *blockedRows) equalRows(ctx context.Context, absent []string) (bitset, error) {
	copies, kindOf := bitset{}, unidentified(b.tx.Schema())
	if len(b.stored) == 0 {
		return copies, nil
	}
	// The merge may have removed all rows of a block.
	b.blocks = slices.DeleteFunc(b.blocks,
		func(one *engine.Block) bool { return b.tx.Block(one.Place) == nil })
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

// hideCopies marks the stored copies of blocked rows as erased, and returns the number of copies.
// Every row in the set `equal` is a copy (see equalRows). So is every row that has no owner and has
// the same key as a blocked row.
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

// commitBlocked finishes the import of a file that has no rows to store. If some of the file's rows
// were blocked because their owner was erased, it destroys any stored copies of those rows. It
// returns the number of destroyed copies.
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
	// Go back to the table's stored schema, because blocked rows must not add categories or ranges
	// to it.
	f.tx.UseSchema(f.tx.Base().Schema)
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
