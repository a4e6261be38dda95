package ingest

import (
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/overlap"
	"choir.example/node/store/internal/sorter"
	"choir.example/node/store/internal/table"
)

// No erasure finds a row that lacks its owner. There are two ways out: an import gives such rows
// their owners, and the node's owner destroys the rest. In a table with a key, upsert does the
// former.

// mayGainOwners reports whether reading the file of an import again may give its rows owners.
func (im *Importer) mayGainOwners(r *engine.Import) bool {
	sn := im.table.Pin()
	defer sn.Close()
	digest, owners := sn.State().Schema.Digest(), forget.OwnersOf(sn.State().Schema)
	if len(owners) == 0 || r.Schema == hex.EncodeToString(digest[:]) {
		return false
	}
	return importHasRow(sn, r.ID,
		func(row schemas.Row, _ *engine.Meta) bool { return owners.Lacks(row) })
}

// importHasRow reports whether an import has such a row, which may be hidden.
func importHasRow(sn *engine.Snapshot, id string, such table.Predicate) bool {
	var rows engine.Rows
	for _, b := range sn.State().Blocks {
		if b.ImportID != id || sn.ReadBlock(b, &rows) != nil {
			continue // others report damage
		}
		for i := range rows.Len() {
			if such(rows.Row(i), &rows.Meta[i]) {
				return true
			}
		}
	}
	return false
}

// ownerBackfill gives stored rows the owners of equal rows in a file. They keep their import, split
// and arrival. Rows that are equal but for their owners are interchangeable, so any pairing will
// do.
type ownerBackfill struct {
	tx   *table.Tx
	file *stagedRows
	// the earlier import of the same file, which alone is compared; may be nil
	old    *engine.ImportRecord
	owners forget.Owners
	absent []string // the columns that the file lacks
	paired bitset   // the rows of the file that stored rows stand for
}

func (f *fileWriter) newOwnerBackfill(old *engine.ImportRecord, absent []string) *ownerBackfill {
	return &ownerBackfill{tx: f.tx, file: &f.file, old: old, owners: forget.OwnersOf(f.tx.Schema()),
		absent: absent, paired: bitset{}}
}

// run returns the number of stored rows that lacked an owner and now stand for rows of the file.
func (n *ownerBackfill) run(ctx context.Context) (recognised int, err error) {
	if len(n.owners) == 0 {
		return 0, nil
	}
	blocks := slices.DeleteFunc(slices.Clone(n.tx.Base().InOrder()),
		func(b *engine.Block) bool { return n.old != nil && b.ImportID != n.old.ID })
	lacks, kinds := missingIdentifiers(n.tx.Schema()), map[string]bool{}
	err = n.tx.EachRow(ctx, blocks, func(_ *engine.Block, rows *engine.Rows, i int) error {
		// Rows with all their owners count only for the same file. Those of another one overlap.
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

// pair is run for the stored rows that lack the named columns. It leaves imports alone whose rows
// may equal those of the file by chance, and recognises nothing unless some row gains an owner.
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

// collect adds to gains the stored row, the place in it and the value of each owner that it gets.
func (n *ownerBackfill) collect(pairs *sorter.Sorter, names string, gains *sorter.Sorter) error {
	var places []int
	for k, name := range n.owners.Names() {
		if strings.Contains(names, "\n"+name+"\n") {
			places = append(places, n.owners.Places()[k])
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

// write rewrites each block once. There is at least one gain.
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
