package ingest

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
	"choir.example/node/store/internal/sorter"
	"choir.example/node/store/internal/table"
)

// A text column can store either hashes or raw text. If a column switches to raw text, its older
// rows still contain only hashes, which a text encoder cannot read. Importing those rows again
// fills in (backfills) the text. In a table with a key column, this happens anyway, because the
// imported rows replace the stored ones.

// hashedTextsValue is the name under which a table stores a list of text columns. These columns
// switched from storing hashes to storing raw text when the table already had rows, so older rows
// may lack the text.
const hashedTextsValue = "hashed texts"

// hashedColumns lists the text columns in which older rows may have only hashes.
type hashedColumns []hashedColumn

type hashedColumn struct {
	name     string
	from, to int
	terms    *schemas.Terms // converts the column's values to hashes
	hashes   schemas.Row    // scratch buffer
}

func hashedColumnsOf(
	schema *schemas.Schema, value func(string) ([]byte, error),
) (all hashedColumns) {
	var names []string
	if b, _ := value(hashedTextsValue); json.Unmarshal(b, &names) != nil {
		return nil
	}
	for _, c := range schema.Columns {
		if !c.KeepsText() || c.Buckets == 0 || !slices.Contains(names, c.Name) {
			continue
		}
		before := c
		before.Keep, before.Encoder = false, ""
		from, to := schema.Place(c.Name)
		all = append(all, hashedColumn{c.Name, from, to, schemas.NewTerms(
			&schemas.Schema{Columns: []schemas.Column{c}},
			&schemas.Schema{Columns: []schemas.Column{before}}),
			make(schemas.Row, c.Length)})
	}
	return all
}

// noteHashedColumns records which text columns switch from hashes to raw text when the table gets a
// new schema (next). The existing rows have only hashes in those columns.
func noteHashedColumns(tx *table.Tx, next *schemas.Schema) error {
	if len(tx.Base().Imports) == 0 {
		tx.RemoveValue(hashedTextsValue)
		return nil
	}
	var names []string
	for _, known := range hashedColumnsOf(tx.Schema(), tx.Value) {
		names = append(names, known.name)
	}
	old, known := table.ColumnsByName(tx.Schema()), len(names)
	for _, n := range next.Columns {
		if was := old[n.Name]; was != nil && n.KeepsText() && !was.KeepsText() {
			names = append(names, n.Name)
		}
	}
	if len(names) == known {
		return nil
	}
	return tx.PutJSON(hashedTextsValue, names)
}

// lack reports whether the row is missing the raw text of any of these columns and has only its
// hashes.
func (all hashedColumns) lack(row schemas.Row, _ *engine.Meta) bool {
	return slices.ContainsFunc(all, func(c hashedColumn) bool { return c.lacks(row) })
}

func (c *hashedColumn) lacks(row schemas.Row) bool {
	return textvalue.FormOf(row[c.from:c.to]) == textvalue.Hashes
}

// asHashes returns the row with its raw texts replaced by their hashes. This is the form in which
// rows were stored before the columns switched to raw text. The result may share memory with
// buffer.
func (all hashedColumns) asHashes(row schemas.Row, buffer *schemas.Row) schemas.Row {
	if len(all) == 0 {
		return row
	}
	*buffer = append((*buffer)[:0], row...)
	for _, c := range all {
		c.terms.Into(c.hashes, row[c.from:c.to])
		clear((*buffer)[c.from:c.to])
		copy((*buffer)[c.from:], c.hashes)
	}
	return *buffer
}

// hashedCounts caches, per block, the number of rows that have hashes instead of text.
type hashedCounts struct {
	mu    sync.Mutex
	known map[string]int // row counts, keyed by Block.VersionTag
}

// HashedRows returns the number of rows that have only hashes in a column that now keeps raw text,
// and the names of such columns.
func (im *Importer) HashedRows() (n int, columns []string) {
	sn := im.table.Pin()
	defer sn.Close()
	if !engine.KeepsTexts(sn.State().Schema) {
		return 0, nil
	}
	hashed := hashedColumnsOf(sn.State().Schema, im.table.Value)
	if len(hashed) == 0 {
		return 0, nil
	}
	for _, c := range hashed {
		columns = append(columns, c.name)
	}
	im.hashed.mu.Lock()
	defer im.hashed.mu.Unlock()
	var rows engine.Rows
	counts := map[string]int{}
	for i, b := range sn.State().InOrder() {
		count, known := im.hashed.known[b.VersionTag()]
		if !known && sn.Read(i, &rows.Batch) != nil {
			continue
		}
		for k := 0; !known && k < rows.Len(); k++ {
			if hashed.lack(rows.Row(k), nil) {
				count++
			}
		}
		counts[b.VersionTag()], n = count, n+count
	}
	im.hashed.known = counts
	return n, columns
}

// mayGainTexts reports whether importing a file again could add raw text to the rows of its earlier
// import (r). This is possible if some of those rows have only hashes in a column that now stores
// raw text.
func (im *Importer) mayGainTexts(r *engine.Import) bool {
	sn := im.table.Pin()
	defer sn.Close()
	hashed := hashedColumnsOf(sn.State().Schema, im.table.Value)
	return len(hashed) > 0 && importHasRow(sn, r.ID, hashed.lack)
}

// backfillTexts fills in the raw text of stored rows that have only hashes. It copies each text
// from the matching row of the file. Two rows match if they have the same hashes and agree in all
// other columns. The stored rows keep their import, split and arrival time. backfillTexts adds the
// file's matched rows to the set `paired`, and returns their number.
//
// A new row would be lost if it were mistaken for a stored row, so matching is cautious:
//
//   - If the same file was imported before, only the rows of that import (`old`) are compared.
//   - Otherwise, an earlier import is backfilled only if there is strong evidence that the file
//     repeats its rows.
func (f *fileWriter) backfillTexts(
	ctx context.Context, old *engine.ImportRecord, absent []string, paired bitset,
) (int, error) {
	tx := f.tx
	hashed := slices.DeleteFunc(hashedColumnsOf(tx.Schema(), tx.Value),
		func(h hashedColumn) bool { return slices.Contains(absent, h.name) })
	if len(hashed) == 0 {
		return 0, nil
	}
	blocks := slices.DeleteFunc(slices.Clone(tx.Base().InOrder()),
		func(b *engine.Block) bool { return old != nil && b.ImportID != old.ID })
	m := &rowMatcher{tx: tx, file: f.file.each, absent: absent, blocks: blocks,
		includes: hashed.lack,
		trusts: func(v overlap.Verdict) bool {
			return old != nil || v.Overlaps && v.Majority || v.Distinct && v.Equal == f.file.rows
		}}
	pairs := tx.NewSorter()
	defer pairs.Close()
	err := m.run(ctx, func(n, stored uint64) error { return pairs.Add(sorter.Record{stored, n}) })
	if err != nil || pairs.Len() == 0 {
		return 0, err
	}
	var rows engine.Rows
	err = pairs.Each(func(r *sorter.Record) (err error) {
		if place := r[0] >> 16; rows.Place() != place {
			if rows.Len() > 0 {
				err = tx.Rewrite(&rows)
			}
			err = cmp.Or(err, ctx.Err(), tx.Read(place, &rows))
		}
		row, unread := f.file.row(int(r[1]))
		if err = cmp.Or(err, unread); err != nil {
			return err
		}
		for _, h := range hashed {
			copy(rows.Row(int(r[0] & 0xffff))[h.from:h.to], row[h.from:h.to])
		}
		paired.add(r[1])
		return nil
	})
	if err != nil {
		return 0, err
	}
	return pairs.Len(), tx.Rewrite(&rows)
}
