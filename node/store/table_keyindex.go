package store

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/keyindex"
	"choir.example/node/store/internal/sorter"
)

// The index of keys says for each key that the table ever had when it was first seen, and which
// block got its row. Rows never leave their block, so the table has a key only if that block still
// has it. Deleting, erasing and expiring rows therefore leave the index alone, and a key that comes
// back keeps its first period. The index holds no other values of a row.
const (
	keyIndexName = "keys"
	// keyCoverName holds a keyCover. It is missing or empty until the stored rows are in the index.
	keyCoverName = "keys/cover"
)

// keyCover says what the index covers.
type keyCover struct {
	Columns []string `json:"columns"` // of the key
	// the last place with rows from before these columns that lack a key; 0 if there is none
	Keyless uint64 `json:"keyless"`
	// number of stored rows with the key of an earlier one, which alone is in the index
	Copies int `json:"copies,omitempty"`
}

// keyIndex is the index of keys within a change that holds the lock.
type keyIndex struct {
	*keyindex.Index
	keyCover
	c     *change
	keys  *schemas.Keys
	fresh *sorter.Sorter // entries for flush: key, place, first seen

	unknownUntil int64 // see firstOfNew; 0 until it is needed
	gaps         []keyindex.Gap
}

// changeValues are the values of a change, for package keyindex.
type changeValues struct{ c *change }

func (v changeValues) Get(room []byte, name string) ([]byte, error) {
	return v.c.findValue(name).read(room[:0], v.c.readBlob)
}

func (v changeValues) Put(name string, b []byte) error { return v.c.put(name, b) }
func (v changeValues) Remove(name string)              { v.c.remove(name) }

// newSorter returns a sorter on the store's disk.
func (c *change) newSorter() *sorter.Sorter { return sorter.New(filepath.Dir(c.s.path)) }

// keyRecord returns a record that is sorted by a key, and then by a row's number.
func keyRecord(key keyindex.Key, n int, a, b uint64) sorter.Record {
	return sorter.Record{key.High, uint64(key.Low)<<32 | uint64(n), a, b}
}

// splitKey reverses the first two words of keyRecord.
func splitKey(high, rest uint64) (key keyindex.Key, n int) {
	return keyindex.Key{High: high, Low: uint32(rest >> 32)}, int(uint32(rest))
}

// rowKeyOf returns the key of a row, if it has one.
func rowKeyOf(keys *schemas.Keys, row schemas.Row) (keyindex.Key, bool) {
	hash, ok := keys.Of(row)
	return keyindex.KeyOf(hash[:]), ok
}

// keyColumns returns the names of a schema's key. The schema may be nil.
func keyColumns(schema *schemas.Schema) []string {
	if schema == nil || !schema.Keyed() {
		return nil
	}
	return schemas.NewKeys(schema).Columns()
}

// changeKey notes that the index is out of date, if the next schema has another key.
func (c *change) changeKey(next *schemas.Schema) error {
	if slices.Equal(keyColumns(c.schema), keyColumns(next)) {
		return nil
	}
	return c.put(keyCoverName, nil)
}

// uncoverCopies notes that the index is out of date, if a destruction or a repair may leave only
// such rows of a key as are not in it. A damaged cover must not keep rows from being destroyed.
func (c *change) uncoverCopies() error {
	if !c.destroys && !c.repairs {
		return nil
	}
	var cover keyCover
	if b, _ := c.value(keyCoverName); json.Unmarshal(b, &cover) != nil || cover.Copies == 0 {
		return nil
	}
	return c.put(keyCoverName, nil)
}

// openKeys opens the index of a table with a key. If the key is new, it first adds the stored rows
// that have one. The index must be closed.
func (c *change) openKeys(ctx context.Context) (*keyIndex, error) {
	index, err := keyindex.Open(changeValues{c}, keyIndexName)
	if err != nil {
		return nil, withCure(err)
	}
	x := &keyIndex{Index: index, c: c, keys: schemas.NewKeys(c.schema), fresh: c.newSorter()}
	if x.gaps, err = c.keyGaps(); err != nil {
		return nil, err
	}
	cover, err := c.value(keyCoverName)
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(cover, &x.keyCover) == nil && slices.Equal(x.Columns, x.keys.Columns()) {
		return x, nil
	}
	if err := x.catchUp(ctx); err != nil {
		x.close()
		return nil, fmt.Errorf("index the keys of the stored rows: %w", err)
	}
	return x, nil
}

func (x *keyIndex) close() { x.fresh.Close() }

// Find returns the entry of a key. A key that the index may have forgotten counts as one whose row
// is gone and whose first day is unknown.
func (x *keyIndex) Find(key keyindex.Key) (keyindex.Entry, bool, error) {
	e, found, err := x.Index.Find(key)
	if !found && err == nil && slices.ContainsFunc(x.gaps, key.In) {
		return keyindex.Entry{Key: key, First: unknownFirst}, true, nil
	}
	return e, found, withCure(err)
}

func (x *keyIndex) catchUp(ctx context.Context) error {
	x.keyCover = keyCover{Columns: x.keys.Columns()}
	err := x.c.eachRow(ctx, x.c.base.state.inOrder(), func(b *block, rows *Batch, i int) error {
		key, ok := rowKeyOf(x.keys, rows.Row(i))
		if !ok {
			x.Keyless = max(x.Keyless, b.place)
			return nil
		}
		return x.note(key, b.place, rows.Meta[i].FirstSeen)
	})
	if err == nil {
		err = x.flush()
	}
	if err != nil {
		return err
	}
	cover, _ := json.Marshal(x.keyCover) // strings and numbers always encode
	return x.c.put(keyCoverName, cover)
}

// note says that a block has got a key. Find sees it after flush.
func (x *keyIndex) note(key keyindex.Key, place uint64, first int64) error {
	return x.fresh.Add(keyRecord(key, x.fresh.Len(), place, uint64(first)))
}

// flush adds the noted keys to the index. Of equal ones the first counts.
func (x *keyIndex) flush() error {
	defer x.fresh.Close()
	return x.Add(x.fresh.Len(), func(add func(keyindex.Entry) error) error {
		var last keyindex.Key
		started := false
		return x.fresh.Each(func(r *sorter.Record) error {
			key, _ := splitKey(r[0], r[1])
			if started && key == last {
				x.Copies++
				return nil
			}
			last, started = key, true
			return add(keyindex.Entry{Key: key, Place: r[2], First: int64(r[3])})
		})
	})
}

// add appends a row with a key that the table does not have. first is when the key was first seen,
// 0 for a new one. Unless m names a part, it follows from the key.
func (x *keyIndex) add(a *appender, row schemas.Row, m Meta) (place uint64, err error) {
	key, _ := rowKeyOf(x.keys, row)
	if m.Part == "" {
		m.Part = a.record.Shares.at(key.High)
	}
	if m.FirstSeen == 0 {
		if m.FirstSeen, err = x.firstOfNew(max(m.Arrived, a.now)); err != nil {
			return 0, err
		}
	}
	if place, err = a.add(row, m); err != nil {
		return 0, err
	}
	return place, x.note(key, place, m.FirstSeen)
}

// keyGapsName holds the ranges in which the index may have forgotten keys whose rows are gone. Such
// a key would get a second first day, and so a second privacy budget. See keyIndex.Find.
const keyGapsName = "key gaps"

func (c *change) keyGaps() (gaps []keyindex.Gap, err error) {
	b, err := c.value(keyGapsName)
	if err != nil || b == nil {
		return nil, err
	}
	return gaps, json.Unmarshal(b, &gaps)
}
