package engine

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"go.etcd.io/bbolt"
)

// TestHooks lets tests in other packages inject faults into an idle DB and inspect its internals.
// It is not used in production code.
type TestHooks struct{ *DB }

// TestHooks returns the test hooks of the DB.
func (db *DB) TestHooks() TestHooks { return TestHooks{db} }

// SetBeforeWrite replaces Config.BeforeWrite.
func (db TestHooks) SetBeforeWrite(f func() error) { db.beforeWrite = f }

// SetSyncJournal replaces the function that syncs the journal file.
func (db TestHooks) SetSyncJournal(f func(*os.File) error) { db.syncJournal = f }

// SetNow replaces Config.Now.
func (db TestHooks) SetNow(now func() time.Time) { db.now = now }

// CorruptBlock calls edit to modify the ciphertext of a block in the file.
func (db TestHooks) CorruptBlock(b *Block, edit func([]byte)) error {
	return db.corrupt(b.body, edit)
}

// CorruptValue is like CorruptBlock for a named value. It does nothing if the value is stored
// inline in its directory entry.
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

// Stats holds internal counters of a DB, for tests.
type Stats struct {
	Commits      int      // commits since Open
	BoltPages    int      // pages that bbolt has allocated since Open
	JournalPages int      // journal pages in use
	UnsavedBlobs int      // blobs held in memory until the next checkpoint
	Key          string   // name of the key that currently encrypts the table's index
	Keys         []string // names of all keys in the key file
}

// Stats returns the DB's internal counters.
func (db TestHooks) Stats() Stats {
	st, bolt := db.State(), db.bolt.Load().Stats()
	return Stats{int(st.version), int(bolt.TxStats.GetPageCount()), db.journal.next,
		len(db.unsaved), st.key.String(), slices.Collect(maps.Keys(db.keys.keys))}
}

// CollectGarbage deletes all unreferenced blobs immediately, however few there are.
func (db TestHooks) CollectGarbage() error { return db.collect(1) }

// CheckLeaks deletes unreferenced blobs, and then checks that no resources have leaked. It returns
// an error if an unreferenced blob remains or a snapshot is still open. It also returns an error
// unless the key file holds exactly two keys: the current wrapping key and the spare key.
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
