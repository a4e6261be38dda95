package engine

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/bbolt"
)

// TestHooks lets the tests of the layers above inject faults into an idle DB, and look inside it.
// No product code uses it.
type TestHooks struct{ *DB }

// TestHooks returns the test hooks of the DB.
func (db *DB) TestHooks() TestHooks { return TestHooks{db} }

// SetBeforeWrite replaces Config.BeforeWrite.
func (db TestHooks) SetBeforeWrite(f func() error) { db.beforeWrite = f }

// SetNow replaces Config.Now.
func (db TestHooks) SetNow(now func() time.Time) { db.now = now }

// CorruptBlock lets edit change the sealed bytes of a block in the file.
func (db TestHooks) CorruptBlock(b *Block, edit func([]byte)) error {
	return db.corrupt(b.body, edit)
}

// CorruptValue is CorruptBlock for a value. It ignores one that is stored in the directory.
func (db TestHooks) CorruptValue(name string, edit func([]byte)) error {
	body := db.State().value(name).body
	if body.id == 0 {
		return nil
	}
	return db.corrupt(body, edit)
}

func (db TestHooks) corrupt(b blob, edit func([]byte)) error {
	return db.update(func(btx *bbolt.Tx) error {
		in := btx.Bucket(bucketBlobs).Bucket(numberKey(b.id))
		sealed := bytes.Clone(in.Get(blobKey))
		edit(sealed)
		return in.Put(blobKey, sealed)
	})
}

// CorruptEntry overwrites the directory entry of a *Block or an *ImportRecord in the file.
func (db TestHooks) CorruptEntry(e entry) error {
	return db.update(func(btx *bbolt.Tx) error {
		return btx.Bucket(bucketDirectory).Put([]byte(e.slot()), make([]byte, 100))
	})
}

// Stats has counters.
type Stats struct {
	Commits      int      // since Open
	BoltPages    int      // that bbolt has allocated since Open
	JournalPages int      // in use
	UnsavedBlobs int      // in memory until the next checkpoint
	Key          string   // name of the wrapping key
	Keys         []string // names of all keys in the key file
}

// Stats returns the counters.
func (db TestHooks) Stats() Stats {
	st, bolt := db.State(), db.bolt.Load().Stats()
	return Stats{int(st.version), int(bolt.TxStats.GetPageCount()), db.journal.next,
		len(db.unsaved), st.key.String(), slices.Collect(maps.Keys(db.keys.keys))}
}

// CollectGarbage deletes the blobs that no state needs, without waiting for more to pile up.
func (db TestHooks) CollectGarbage() error { return db.collect(1) }

// CheckLeaks collects garbage. It returns an error if a blob is left that no entry
// needs, a snapshot is open, or there are other keys than the wrapping key and the spare one.
func (db TestHooks) CheckLeaks() error {
	unused := 0
	for e := range db.State().entries() {
		if e.content().id != 0 {
			unused--
		}
	}
	err := errors.Join(db.CollectGarbage(), db.view(func(btx *bbolt.Tx) error {
		return btx.Bucket(bucketBlobs).ForEach(func(_, _ []byte) error { unused++; return nil })
	}))
	if err == nil && (unused != 0 || len(db.keys.keys) != 2 || len(db.snapshots) > 0) {
		err = fmt.Errorf("%d unused blobs, %d keys, %d snapshots", unused, len(db.keys.keys),
			len(db.snapshots))
	}
	return err
}
