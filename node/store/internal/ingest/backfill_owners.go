package ingest

import (
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/overlap"
	"choir.example/node/store/internal/sorter"
	"choir.example/node/store/internal/table"
)

// Each row can record its owner, which is the customer whom it describes. An erasure cannot find
// rows that lack this value. A later import can fill in (backfill) the missing owners, and the
// person who runs the node can destroy any rows that still have none.
//
// This file implements the backfill for tables without a key column. Tables with a key column do
// not need it, because an import replaces their rows. Missing groups and entities are filled in
// the same way.

// mayGainOwners reports whether importing a file again could fill in missing row owners. r is the
// file's earlier import. The result is true if the schema has changed since that import, and some
// of the imported rows lack an owner, a group or an entity.
func (im *Importer) mayGainOwners(r *engine.Import) bool {
	sn := im.table.Pin()
	defer sn.Close()
	schema := sn.State().Schema
	digest, owners, groups := schema.Digest(), forget.OwnersOf(schema), schemas.GroupKeys(schema)
	if !hasBackfill(schema) || r.Schema == hex.EncodeToString(digest[:]) {
		return false
	}
	entities := entityPlaces(schema)
	return importHasRow(sn, r.ID, func(row schemas.Row, _ *engine.Meta) bool {
		if slices.ContainsFunc(entities, func(at int) bool { return math.IsNaN(row[at]) }) {
			return true
		}
		if groups != nil {
			if _, grouped := groups.Of(row); !grouped {
				return true
			}
		}
		return len(owners) > 0 && owners.Lacks(row)
	})
}

// hasBackfill reports whether the schema has an owner, group or entity column.
func hasBackfill(schema *schemas.Schema) bool {
	return len(forget.OwnersOf(schema)) > 0 || schemas.GroupIndex(schema) >= 0 ||
		len(entityPlaces(schema)) > 0
}

func entityPlaces(schema *schemas.Schema) (places []int) {
	for _, c := range schema.Columns {
		if c.Entity {
			at, _ := schema.Place(c.Name)
			places = append(places, at)
		}
	}
	return places
}

// importHasRow reports whether any row of an import, including hidden rows, matches the predicate.
func importHasRow(sn *engine.Snapshot, id string, such table.Predicate) bool {
	var rows engine.Rows
	for _, b := range sn.State().Blocks {
		if b.ImportID != id || sn.ReadBlock(b, &rows) != nil {
			continue // Skip other imports' blocks and unreadable blocks. Damage is reported elsewhere.
		}
		for i := range rows.Len() {
			if such(rows.Row(i), &rows.Meta[i]) {
				return true
			}
		}
	}
	return false
}

// ownerBackfill fills in the missing owners of stored rows. For each stored row, it finds a row in
// the imported file that has the same values in the other columns, and copies that row's owner. The
// stored row keeps its import, split and arrival time. If several rows differ only in their owner,
// it does not matter which stored row gets which owner.
type ownerBackfill struct {
	tx   *table.Tx
	file *stagedRows
	// old is the earlier import of the same file, or nil if there is none. If it is set, the file
	// is compared only with the rows of that import.
	old    *engine.ImportRecord
	absent []string // the columns that the file lacks
	paired bitset   // rows of the file that were matched with stored rows
}

func (f *fileWriter) newOwnerBackfill(old *engine.ImportRecord, absent []string) *ownerBackfill {
	return &ownerBackfill{tx: f.tx, file: &f.file, old: old, absent: absent, paired: bitset{}}
}

// run fills in the missing row owners. It returns the number of stored rows that it matched with
// rows of the file.
func (n *ownerBackfill) run(ctx context.Context) (recognised int, err error) {
	if !hasBackfill(n.tx.Schema()) {
		return 0, nil
	}
	blocks := slices.DeleteFunc(slices.Clone(n.tx.Base().InOrder()),
		func(b *engine.Block) bool { return n.old != nil && b.ImportID != n.old.ID })
	lacks, kinds := missingIdentifiers(n.tx.Schema()), map[string]bool{}
	err = n.tx.EachRow(ctx, blocks, func(_ *engine.Block, rows *engine.Rows, i int) error {
		// A stored row may lack values in some of its key and owner columns. Collect each distinct
		// combination of missing columns. The empty combination (nothing missing) is collected only
		// if the same file is being imported again. For a new file, complete rows are left to the
		// separate check for duplicate rows.
		if names, _ := lacks(rows.Row(i)); (n.old != nil || len(names) > 1) &&
			!kinds[string(names)] {
			kinds[string(names)] = true
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	for _, names := range slices.SortedFunc(maps.Keys(kinds), fewerNames) {
		pairs, err := n.pair(ctx, blocks, names, func(row schemas.Row, _ *engine.Meta) bool {
			own, _ := lacks(row)
			return string(own) == names
		})
		if err != nil {
			return 0, err
		}
		recognised += pairs
	}
	return recognised, nil
}

// pair matches stored rows with equal rows of the file, and copies the missing owners from the
// file. It handles only stored rows that lack the columns listed in `names`. It skips any earlier
// import whose rows might match only by coincidence.
//
// It returns the number of matched rows. If the file is new and supplies no missing owner, it
// returns 0.
func (n *ownerBackfill) pair(
	ctx context.Context, blocks []*engine.Block, names string, counts table.Predicate,
) (int, error) {
	m := &rowMatcher{tx: n.tx, file: n.file.without(n.paired), absent: n.absent, blocks: blocks,
		includes: counts, skips: namedIn(names), trusts: func(v overlap.Verdict) bool {
			return n.old != nil || v.Overlaps || v.Distinct && v.Equal == n.file.rows
		}}
	pairs, gains := n.tx.NewSorter(), n.tx.NewSorter()
	defer pairs.Close()
	defer gains.Close()
	err := m.run(ctx, func(i, stored uint64) error { return pairs.Add(sorter.Record{i, stored}) })
	if err == nil {
		err = n.collect(pairs, names, gains)
	}
	if err != nil || gains.Len() == 0 && n.old == nil {
		return 0, err
	}
	err = pairs.Each(func(r *sorter.Record) error {
		n.paired.add(r[0])
		return nil
	})
	if err != nil || gains.Len() == 0 {
		return 0, err
	}
	return pairs.Len(), n.write(ctx, gains)
}

// collect finds the owner values to copy from the file to the matched stored rows. For each value,
// it adds a record to `gains`. The record holds the stored row's location, the owner column's
// offset in that row, and the value.
func (n *ownerBackfill) collect(pairs *sorter.Sorter, names string, gains *sorter.Sorter) error {
	var places []int
	schema, lacking := n.tx.Schema(), namedIn(names)
	for k := range schema.Columns {
		if c := &schema.Columns[k]; lacking(c) {
			for at, end := schema.Place(c.Name); at < end; at++ {
				places = append(places, at)
			}
		}
	}
	return pairs.Each(func(r *sorter.Record) error {
		row, err := n.file.row(int(r[0]))
		for _, at := range places {
			if err == nil && !math.IsNaN(row[at]) {
				err = gains.Add(sorter.Record{r[1], uint64(at), math.Float64bits(row[at])})
			}
		}
		return err
	})
}

// write copies owner values into the stored rows, and rewrites each affected block once. The
// `gains` argument holds the values that ownerBackfill.collect found. It must not be empty.
func (n *ownerBackfill) write(ctx context.Context, gains *sorter.Sorter) error {
	var rows engine.Rows
	err := gains.Each(func(r *sorter.Record) (err error) {
		place := r[0] >> 16
		if rows.Len() > 0 && rows.Place() != place {
			err = n.tx.Rewrite(&rows)
		}
		if rows.Place() != place {
			err = cmp.Or(err, ctx.Err(), n.tx.Read(place, &rows))
		}
		if err == nil {
			rows.Row(int(r[0] & 0xffff))[r[1]] = math.Float64frombits(r[2])
		}
		return err
	})
	if err != nil {
		return err
	}
	return n.tx.Rewrite(&rows)
}
