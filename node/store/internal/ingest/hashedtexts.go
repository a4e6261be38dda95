package ingest

import (
	"encoding/json"
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// A text column can store either hashes or raw text. If a column switches to raw text, its older
// rows still contain only hashes, which a text encoder cannot read. Importing those rows again
// fills in the text.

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
