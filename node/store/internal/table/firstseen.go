package table

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/keyindex"
	"choir.example/node/store/internal/sorter"
)

// Private jobs keep a separate privacy budget for each day. A row spends the budget of the day on
// which its key was first seen. A restore must not give a row a different first-seen day, because
// the row would then get a second budget.

const (
	// UnknownFirstSeen is the first-seen time of a key whose real first-seen time is unknown. It is
	// so early that a private job that reads only recent days never includes the row.
	UnknownFirstSeen = 1
	// catchUpName is the name under which a table stores the end time of its catch-up period. In
	// this period after a restore, a row key that seems new may be an old key that the backup
	// lacked.
	//
	// Nothing is stored under this name if the table was never restored. After a restore, the value
	// is empty until the first new row key arrives.
	catchUpName = engine.LocalPrefix + "keys/catch-up"
	daySeconds  = 24 * 60 * 60
)

// FirstSeenOfNew returns the first-seen time for a row key that is not in the index. Normally it
// returns `now`.
//
// After a restore, the node's owner imports the rows that the backup lacks. Their keys are not in
// the index, although they have been seen before. FirstSeenOfNew therefore returns UnknownFirstSeen
// for 24 hours, starting with the first such key.
func (x *KeyIndex) FirstSeenOfNew(now int64) (int64, error) {
	if x.unknownUntil == 0 {
		until, err := x.tx.catchUpEnd(now)
		if err != nil {
			return 0, err
		}
		x.unknownUntil = until
	}
	if now < x.unknownUntil {
		return UnknownFirstSeen, nil
	}
	return now, nil
}

// catchUpEnd returns the end of the catch-up period, during which new keys get UnknownFirstSeen.
// The period lasts 24 hours from the first new key after a restore, and catchUpEnd starts it if
// necessary. For a table that has no such period, it returns a time in the distant past.
func (tx *Tx) catchUpEnd(now int64) (int64, error) {
	b, err := tx.Value(catchUpName)
	if err != nil {
		return 0, err
	}
	if b == nil {
		return UnknownFirstSeen, nil
	}
	if len(b) == 8 {
		return int64(binary.BigEndian.Uint64(b)), nil
	}
	tx.table.Log().Warn("rows with new keys that arrive in the next 24 hours will be excluded from "+
		"private jobs with a window, because they may have been stored before the restore; if any rows "+
		"are missing from the backup, import them now", "table",
		tx.Schema().Name)
	until := now + daySeconds
	return until, tx.PutValue(catchUpName, binary.BigEndian.AppendUint64(nil, uint64(until)))
}

// MarkKeysLost records that the index of row keys may be incomplete. The index is rebuilt from the
// stored rows when it is next opened. After that, a key that is not in the index may have been lost
// rather than be new. For 24 hours, such keys therefore get UnknownFirstSeen as their first-seen
// time.
func (tx *Tx) MarkKeysLost() error {
	return errors.Join(tx.PutValue(catchUpName, nil), tx.PutValue(keyCoverageName, nil))
}

// KeepFirstSeen preserves the first-seen days of row keys across a restore. `emptied` is the table
// that the restore replaces, and may be nil. Its rows have all been deleted, but its key index
// still records when each key was first seen. KeepFirstSeen merges that index into the restored
// one. The transaction must hold the lock.
func (tx *Tx) KeepFirstSeen(emptied *Table) error {
	for _, name := range tx.Base().ValueNames(keyIndexName) {
		inIndex := name == keyIndexName || strings.HasPrefix(name, keyIndexName+"/")
		if inIndex && !tx.ValueChanged(name) {
			tx.RemoveValue(name)
		}
	}
	if err := tx.PutValue(catchUpName, nil); err != nil || emptied == nil {
		return err
	}
	before := emptied.Pin()
	defer before.Close()
	if err := tx.mergeKeys(readOnlyValues{before}); err != nil {
		return fmt.Errorf("preserve the first-seen days of the table's earlier keys: %w", err)
	}
	return nil
}

// mergeKeys merges an earlier key index into the table's current one. It adds the keys that the
// current index lacks. If the two indexes have different first-seen days for a key, the key gets
// UnknownFirstSeen.
func (tx *Tx) mergeKeys(values keyindex.Values) error {
	earlier, err := keyindex.Open(values, keyIndexName)
	if err != nil {
		return err
	}
	index, err := keyindex.Open(indexValues{tx}, keyIndexName)
	if err != nil {
		return err
	}
	x, twice := &KeyIndex{Index: index, tx: tx, fresh: tx.NewSorter()}, tx.NewSorter()
	defer x.Close()
	defer twice.Close()
	err = earlier.Each(func(old keyindex.Entry) error {
		switch e, found, err := index.Find(old.Key); {
		case err != nil:
			return err
		case !found:
			// Record the key's first-seen time, but no stored row. Block number 0 means "no row",
			// because no block has that number.
			return x.Note(old.Key, 0, old.First)
		case e.First/daySeconds != old.First/daySeconds:
			if err := twice.Add(sorter.Record{e.Place, e.High, uint64(e.Low)}); err != nil {
				return err
			}
			return x.Note(e.Key, e.Place, UnknownFirstSeen)
		}
		return nil
	})
	if err == nil {
		err = x.Flush()
	}
	if err != nil {
		return err
	}
	return tx.forgetFirstSeen(twice)
}

// forgetFirstSeen sets the first-seen time of the given rows to UnknownFirstSeen. Each sorter
// record identifies one row by its Block.Place and its key.
func (tx *Tx) forgetFirstSeen(rows *sorter.Sorter) error {
	place, keys := uint64(0), map[keyindex.Key]bool{}
	err := rows.Each(func(r *sorter.Record) (err error) {
		if r[0] != place {
			err = tx.forgetFirstSeenIn(place, keys)
			place, keys = r[0], map[keyindex.Key]bool{}
		}
		keys[keyindex.Key{High: r[1], Low: uint32(r[2])}] = true
		return err
	})
	if err != nil {
		return err
	}
	return tx.forgetFirstSeenIn(place, keys)
}

func (tx *Tx) forgetFirstSeenIn(place uint64, keys map[keyindex.Key]bool) error {
	if tx.Block(place) == nil || !tx.Schema().Keyed() {
		return nil
	}
	var rows engine.Rows
	if err := tx.Read(place, &rows); err != nil {
		return err
	}
	of := schemas.NewKeys(tx.Schema())
	for i := range rows.Meta {
		key, ok := RowKey(of, rows.Row(i))
		if ok && keys[IndexKey(key, engine.OriginOf(&rows.Meta[i]).Source())] {
			rows.Meta[i].FirstSeen = UnknownFirstSeen
		}
	}
	return tx.Rewrite(&rows)
}

// readOnlyValues adapts a snapshot to keyindex.Values, for an index that is only read.
type readOnlyValues struct{ sn *engine.Snapshot }

func (v readOnlyValues) Get(_ []byte, name string) ([]byte, error) { return v.sn.Value(name) }
func (readOnlyValues) Put(string, []byte) error                    { return errors.ErrUnsupported }
func (readOnlyValues) Remove(string)                               {}
