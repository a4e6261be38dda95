package table

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/keyindex"
	"choir.example/node/store/internal/sorter"
)

// For every key that the table has ever had, the key index records when the key was first seen and
// which block received its row. It holds no other row values. Rows never move between blocks, so a
// row with the key exists only if that block still contains it. Deleting, erasing and expiring rows
// therefore need not change the index. A key that is imported again keeps its original period (the
// day on which it was first seen).
const (
	keyIndexName = "keys"
	// keyCoverageName is the name under which a table stores its keyCoverage record. The record is
	// missing or empty until the stored rows have been indexed.
	keyCoverageName = "keys/cover"
)

// keyCoverage describes which stored rows the key index covers.
type keyCoverage struct {
	Columns []string `json:"columns"` // the key columns
	// Keyless is the sequence number of the last block that contains rows without a key, or 0 if
	// there is no such block. Rows have no key if they were stored before the key columns were
	// added.
	Keyless uint64 `json:"keyless"`
	// Copies is the number of stored rows that have the same key as an earlier row. Only the
	// earliest is indexed.
	Copies int `json:"copies,omitempty"`
}

// KeyIndex gives access to a table's key index within a transaction that holds the lock.
type KeyIndex struct {
	*keyindex.Index
	keyCoverage
	tx      *Tx
	keys    *schemas.Keys
	sources []records.Source // all that may have a key
	// fresh holds the entries that KeyIndex.Note has recorded but KeyIndex.Flush has not written
	// yet. Each entry has a row's key, the sequence number of its block, and the time when the key
	// was first seen.
	fresh *sorter.Sorter

	// unknownUntil is a Unix time that is set after a restore from a backup. Keys that arrive
	// before this time are recorded as having an unknown first-seen time (UnknownFirstSeen). The
	// field is 0 until FirstSeenOfNew loads it.
	unknownUntil int64
	gaps         []keyindex.Gap
}

// indexValues adapts a transaction to keyindex.Values.
type indexValues struct{ tx *Tx }

func (v indexValues) Get(room []byte, name string) ([]byte, error) {
	return v.tx.ValueInto(room, name)
}

func (v indexValues) Put(name string, b []byte) error { return v.tx.PutValue(name, b) }
func (v indexValues) Remove(name string)              { v.tx.RemoveValue(name) }

// KeyRecord returns a sorter record that sorts by key and then by row number n. The arguments a and
// b are its payload.
func KeyRecord(key keyindex.Key, n int, a, b uint64) sorter.Record {
	return sorter.Record{key.High, uint64(key.Low)<<32 | uint64(n), a, b}
}

// SplitKey decodes the key and row number from the first two fields of a KeyRecord.
func SplitKey(high, rest uint64) (key keyindex.Key, n int) {
	return keyindex.Key{High: high, Low: uint32(rest >> 32)}, int(uint32(rest))
}

// RowKey returns the key of a row, if it has one.
func RowKey(keys *schemas.Keys, row schemas.Row) (keyindex.Key, bool) {
	hash, ok := keys.Of(row)
	return keyindex.KeyOf(hash[:]), ok
}

// KeyColumns returns the names of a schema's key columns. It returns nil if the schema is nil or
// has no key.
func KeyColumns(schema *schemas.Schema) []string {
	if schema == nil || !schema.Keyed() {
		return nil
	}
	return schemas.NewKeys(schema).Columns()
}

// InvalidateKeyIndex marks the key index as stale if the new schema (next) has different key
// columns.
func (tx *Tx) InvalidateKeyIndex(next *schemas.Schema) error {
	if slices.Equal(KeyColumns(tx.Schema()), KeyColumns(next)) {
		return nil
	}
	return tx.PutValue(keyCoverageName, nil)
}

// invalidateCopies marks the key index as stale if the transaction destroys or repairs rows in a
// table that has duplicate keys. Only one row is indexed for each key, and the transaction may
// remove that row but leave its duplicates. invalidateCopies runs before a commit.
//
// A damaged keyCoverage record is ignored, because it must not prevent rows from being destroyed.
func (tx *Tx) invalidateCopies() error {
	if !tx.Destroys() && !tx.Repairs() {
		return nil
	}
	var cover keyCoverage
	if b, _ := tx.Value(keyCoverageName); json.Unmarshal(b, &cover) != nil || cover.Copies == 0 {
		return nil
	}
	return tx.PutValue(keyCoverageName, nil)
}

// OpenKeyIndex opens the index of a table with a key. If the index is stale, for example because
// the key columns are new, it first indexes the stored rows. The caller must close the index.
func (tx *Tx) OpenKeyIndex(ctx context.Context) (*KeyIndex, error) {
	index, err := keyindex.Open(indexValues{tx}, keyIndexName)
	if err != nil {
		return nil, withRepairHint(err)
	}
	x := &KeyIndex{Index: index, tx: tx, keys: schemas.NewKeys(tx.Schema()), fresh: tx.NewSorter()}
	if x.gaps, err = tx.keyGaps(); err != nil {
		return nil, err
	}
	sources, err := ReadSources(tx.Value)
	if err != nil {
		return nil, err
	}
	x.sources = sources.Meeting(records.Loose)
	cover, err := tx.Value(keyCoverageName)
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(cover, &x.keyCoverage) == nil && slices.Equal(x.Columns, x.keys.Columns()) {
		return x, nil
	}
	if err := x.indexStoredRows(ctx); err != nil {
		x.Close()
		return nil, fmt.Errorf("index the keys of the stored rows: %w", err)
	}
	return x, nil
}

// Close releases the temporary files.
func (x *KeyIndex) Close() { x.fresh.Close() }

// Find returns the index entry for a key.
//
// Damage may have destroyed the entries for some ranges of keys. If a missing key lies in such a
// range, the table may have had it before, so Find reports it as found. The returned entry refers
// to no stored row (Place is 0), and its first-seen time is UnknownFirstSeen.
func (x *KeyIndex) Find(key keyindex.Key) (keyindex.Entry, bool, error) {
	e, found, err := x.Index.Find(key)
	if !found && err == nil && slices.ContainsFunc(x.gaps, key.In) {
		return keyindex.Entry{Key: key, First: UnknownFirstSeen}, true, nil
	}
	return e, found, withRepairHint(err)
}

// FirstSeen returns the time at which any source first had a key, or 0 if none has had it.
func (x *KeyIndex) FirstSeen(key keyindex.Key) (first int64, err error) {
	for _, source := range x.sources {
		e, found, err := x.Find(IndexKey(key, source))
		if err != nil {
			return 0, err
		}
		if found && (first == 0 || e.First < first) {
			first = e.First
		}
	}
	return first, nil
}

func (x *KeyIndex) indexStoredRows(ctx context.Context) error {
	x.keyCoverage = keyCoverage{Columns: x.keys.Columns()}
	err := x.tx.EachRow(ctx, x.tx.Base().InOrder(),
		func(b *engine.Block, rows *engine.Rows, i int) error {
			key, ok := RowKey(x.keys, rows.Row(i))
			if !ok {
				x.Keyless = max(x.Keyless, b.Place)
				return nil
			}
			m := &rows.Meta[i]
			return x.Note(IndexKey(key, engine.OriginOf(m).Source()), b.Place, m.FirstSeen)
		})
	if err == nil {
		err = x.Flush()
	}
	if err != nil {
		return err
	}
	cover, _ := json.Marshal(x.keyCoverage) // marshalling strings and numbers cannot fail
	return x.tx.PutValue(keyCoverageName, cover)
}

// Note records that a row with the given key was added to the block with sequence number `place`.
// KeyIndex.Find does not see the entry until Flush is called.
func (x *KeyIndex) Note(key keyindex.Key, place uint64, first int64) error {
	return x.fresh.Add(KeyRecord(key, x.fresh.Len(), place, uint64(first)))
}

// Flush adds the keys recorded by Note to the index. If a key was recorded more than once, the
// first entry wins.
func (x *KeyIndex) Flush() error {
	defer x.fresh.Close()
	return x.Add(x.fresh.Len(), func(add func(keyindex.Entry) error) error {
		var last keyindex.Key
		started := false
		return x.fresh.Each(func(r *sorter.Record) error {
			key, _ := SplitKey(r[0], r[1])
			if started && key == last {
				x.Copies++
				return nil
			}
			last, started = key, true
			return add(keyindex.Entry{Key: key, Place: r[2], First: int64(r[3])})
		})
	})
}

// Append adds a row and records its key for the index. No stored row of the same source may have
// the key. m.FirstSeen must be the result of FirstSeen. The row's split is derived from the key.
func (x *KeyIndex) Append(a *engine.Appender, row schemas.Row, m engine.Meta) (err error) {
	key, _ := RowKey(x.keys, row)
	m.Part = engine.PartOfHash(a.Import.Shares, key.High)
	if m.FirstSeen == 0 {
		if m.FirstSeen, err = x.FirstSeenOfNew(a.Now); err != nil {
			return err
		}
	}
	place, err := a.Add(row, m)
	if err != nil {
		return err
	}
	return x.Note(IndexKey(key, engine.OriginOf(&m).Source()), place, m.FirstSeen)
}

// keyGapsName is the name of a value stored in a table. The value lists the ranges of row keys
// whose index entries were lost to damage. A key in such a range may belong to a row that was
// stored and later removed. If that row is imported again, treating it as new would give it a
// second privacy budget. See KeyIndex.Find.
const keyGapsName = "key gaps"

func (tx *Tx) keyGaps() (gaps []keyindex.Gap, err error) {
	b, err := tx.Value(keyGapsName)
	if err != nil || b == nil {
		return nil, err
	}
	return gaps, json.Unmarshal(b, &gaps)
}

// withRepairHint adds a hint to run a repair if err is about a damaged index.
func withRepairHint(err error) error {
	if errors.Is(err, keyindex.ErrDamaged) {
		return engine.AdviseRepair(err)
	}
	return err
}
