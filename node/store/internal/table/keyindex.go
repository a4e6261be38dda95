package table

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/keyindex"
	"choir.example/node/store/internal/sorter"
)

// The index of keys says for each key that the table ever had when it was first seen, and which
// block got its row. Rows never leave their block, so the table has a key only if that block still
// has it. Deleting, erasing and expiring rows therefore leave the index alone, and a key that comes
// back keeps its first period. The index holds no other values of a row.
const (
	keyIndexName = "keys"
	// keyCoverageName holds a keyCoverage. It is missing or empty until the stored rows are in the
	// index.
	keyCoverageName = "keys/cover"
)

// keyCoverage says what the index covers.
type keyCoverage struct {
	Columns []string `json:"columns"` // of the key
	// the last place with rows from before these columns that lack a key; 0 if there is none
	Keyless uint64 `json:"keyless"`
	// number of stored rows with the key of an earlier one, which alone is in the index
	Copies int `json:"copies,omitempty"`
}

// KeyIndex is the index of keys within a transaction that holds the lock.
type KeyIndex struct {
	*keyindex.Index
	keyCoverage
	tx    *Tx
	keys  *schemas.Keys
	fresh *sorter.Sorter // entries for flush: key, place, first seen

	unknownUntil int64 // see FirstSeenOfNew; 0 until it is needed
	gaps         []keyindex.Gap
}

// indexValues are the values of a transaction, for package keyindex.
type indexValues struct{ tx *Tx }

func (v indexValues) Get(room []byte, name string) ([]byte, error) {
	return v.tx.ValueInto(room, name)
}

func (v indexValues) Put(name string, b []byte) error { return v.tx.PutValue(name, b) }
func (v indexValues) Remove(name string)              { v.tx.RemoveValue(name) }

// KeyRecord returns a record that is sorted by a key, and then by a row's number.
func KeyRecord(key keyindex.Key, n int, a, b uint64) sorter.Record {
	return sorter.Record{key.High, uint64(key.Low)<<32 | uint64(n), a, b}
}

// SplitKey reverses the first two words of KeyRecord.
func SplitKey(high, rest uint64) (key keyindex.Key, n int) {
	return keyindex.Key{High: high, Low: uint32(rest >> 32)}, int(uint32(rest))
}

// RowKey returns the key of a row, if it has one.
func RowKey(keys *schemas.Keys, row schemas.Row) (keyindex.Key, bool) {
	hash, ok := keys.Of(row)
	return keyindex.KeyOf(hash[:]), ok
}

// KeyColumns returns the names of a schema's key. The schema may be nil.
func KeyColumns(schema *schemas.Schema) []string {
	if schema == nil || !schema.Keyed() {
		return nil
	}
	return schemas.NewKeys(schema).Columns()
}

// InvalidateKeyIndex notes that the index is out of date, if the next schema has another key.
func (tx *Tx) InvalidateKeyIndex(next *schemas.Schema) error {
	if slices.Equal(KeyColumns(tx.Schema()), KeyColumns(next)) {
		return nil
	}
	return tx.PutValue(keyCoverageName, nil)
}

// invalidateCopies notes that the index is out of date, if a destruction or a repair may leave only
// such rows of a key as are not in it. A damaged cover must not keep rows from being destroyed.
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

// OpenKeyIndex opens the index of a table with a key. If the key is new, it first adds the stored
// rows that have one. The index must be closed.
func (tx *Tx) OpenKeyIndex(ctx context.Context) (*KeyIndex, error) {
	index, err := keyindex.Open(indexValues{tx}, keyIndexName)
	if err != nil {
		return nil, withRepairHint(err)
	}
	x := &KeyIndex{Index: index, tx: tx, keys: schemas.NewKeys(tx.Schema()), fresh: tx.NewSorter()}
	if x.gaps, err = tx.keyGaps(); err != nil {
		return nil, err
	}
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

// Find returns the entry of a key. A key that the index may have forgotten counts as one whose row
// is gone and whose first day is unknown.
func (x *KeyIndex) Find(key keyindex.Key) (keyindex.Entry, bool, error) {
	e, found, err := x.Index.Find(key)
	if !found && err == nil && slices.ContainsFunc(x.gaps, key.In) {
		return keyindex.Entry{Key: key, First: UnknownFirstSeen}, true, nil
	}
	return e, found, withRepairHint(err)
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
			return x.Note(key, b.Place, rows.Meta[i].FirstSeen)
		})
	if err == nil {
		err = x.Flush()
	}
	if err != nil {
		return err
	}
	cover, _ := json.Marshal(x.keyCoverage) // strings and numbers always encode
	return x.tx.PutValue(keyCoverageName, cover)
}

// Note says that a block has got a key. Find sees it after flush.
func (x *KeyIndex) Note(key keyindex.Key, place uint64, first int64) error {
	return x.fresh.Add(KeyRecord(key, x.fresh.Len(), place, uint64(first)))
}

// Flush adds the noted keys to the index. Of equal ones the first counts.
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

// Append appends a row with a key that the table does not have. m.FirstSeen is
// 0 for a new key. Unless m names a part, it follows from the key.
func (x *KeyIndex) Append(
	a *engine.Appender, row schemas.Row, m engine.Meta,
) (place uint64, err error) {
	key, _ := RowKey(x.keys, row)
	if m.Part == "" {
		m.Part = engine.PartOfHash(a.Import.Shares, key.High)
	}
	if m.FirstSeen == 0 {
		if m.FirstSeen, err = x.FirstSeenOfNew(max(m.Arrived, a.Now)); err != nil {
			return 0, err
		}
	}
	if place, err = a.Add(row, m); err != nil {
		return 0, err
	}
	return place, x.Note(key, place, m.FirstSeen)
}

// keyGapsName holds the ranges in which the index may have forgotten keys whose rows are gone. Such
// a key would get a second first day, and so a second privacy budget. See KeyIndex.Find.
const keyGapsName = "key gaps"

func (tx *Tx) keyGaps() (gaps []keyindex.Gap, err error) {
	b, err := tx.Value(keyGapsName)
	if err != nil || b == nil {
		return nil, err
	}
	return gaps, json.Unmarshal(b, &gaps)
}

// withRepairHint adds the hint to an error about a damaged index.
func withRepairHint(err error) error {
	if errors.Is(err, keyindex.ErrDamaged) {
		return engine.AdviseRepair(err)
	}
	return err
}
