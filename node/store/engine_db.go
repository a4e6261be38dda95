package store

import (
	"errors"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/data/importlog"
	"choir.example/internal/data/schemas"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

// Store is one table of a node's private data, in a bbolt file of mode 0600. Its rows lie in
// blocks, each sealed under a random key. A directory lists the blocks with their keys, and is
// sealed under a wrapping key. That key is in a second file, sealed under the node's data key.
// Deleting rows replaces the wrapping key, so that no copy of the first file gives them back. A
// Store is safe for concurrent use. Only one process at a time may open it.
//
//	buckets  meta       "layout"; "schema" and "root", sealed under the data key
//	         directory  slot → block, import or value, sealed under the wrapping key
//	         blobs      number → rows of a block, or a large value, sealed under a key of its own
//	         answered   digest of a prediction's id, row and item → place of its block
type Store struct {
	path     string
	maxSize  int64                    // size in bytes up to which it takes rows
	bolt     atomic.Pointer[bbolt.DB] // shrink replaces it
	writes   sync.Mutex               // held while writing to db or the keys, and while replacing db
	closed   bool                     // guarded by writes
	box      *seal.Box
	now      func() time.Time
	erasures atomic.Uint64 // see Snapshot.Erased
	log      *slog.Logger
	changed  chan struct{} // holds a value after rows or schema changed
	// tombstones and keep, which all tables of a node share
	policy *Policy
	tables *Tables // that it belongs to; nil if it was opened alone
	// is called before each write that lasts, and can make it fail; tests inject faults with it
	beforeWrite func() error
	// bbolt panicked and may still hold its locks, or the file is not what state says
	broken       atomic.Bool
	damage       knownDamage
	rowCounts    rowCounts
	hashed       hashedCounts
	batchHistory batchHistory
	refusal      atomic.Pointer[importlog.Refusal] // the latest, also if it could not be saved

	state               atomic.Pointer[State]
	lastBlob, lastPlace atomic.Uint64 // the highest numbers given out
	mapped              atomic.Int64  // bytes read from the file since releaseMapping

	edits     chan struct{} // the edit lock: holds a value while a change may commit
	keys      *keyFile      // guarded by edits
	hintDrift uint64        // guarded by edits; see answers.go

	journal journal // guarded by edits

	mu      sync.Mutex // guards underway; locked after edits
	staging int        // changes that began without the edit lock

	pins      sync.Mutex // guards the fields below, and is held to replace state
	snapshots map[*Snapshot]struct{}
	epoch     epoch
	retired   []retiredBlob
	saved     uint64            // version of the state that the file has; see journal.go
	unsaved   map[uint64][]byte // sealed blobs of later states
}

// Files of the store, in the node's directory.
const (
	FileName     = "store.db"
	KeysFileName = "store.keys"
)

// layout is the version of the buckets and their contents. A later one must differ from it in more
// than one bit, or it is taken for damage.
const layout = "3"

var (
	bucketMeta      = []byte("meta")
	bucketDirectory = []byte("directory")
	bucketBlobs     = []byte("blobs")
	bucketFeedback  = []byte("answered")

	buckets = [][]byte{bucketMeta, bucketDirectory, bucketBlobs, bucketFeedback}
)

// catchDamage turns bbolt's panics and memory faults into errors. They happen if the file changes
// while it is open, or if the disk fails. From then on every call fails.
func (db *Store) catchDamage(f func() error) (err error) {
	if db.broken.Load() {
		return withRepairHint(damagef("an earlier access failed"))
	}
	panicOnFault := debug.SetPanicOnFault(true)
	defer func() {
		debug.SetPanicOnFault(panicOnFault)
		if r := recover(); r != nil {
			db.broken.Store(true)
			err = withRepairHint(damagef("%v", r))
		}
	}()
	return f()
}

func (db *Store) view(f func(btx *bbolt.Tx) error) error {
	return db.catchDamage(func() error {
		btx, err := db.beginView()
		if err != nil {
			return err
		}
		return errors.Join(f(btx), btx.Rollback())
	})
}

// beginView starts a read transaction in the current file.
func (db *Store) beginView() (*bbolt.Tx, error) {
	for {
		bolt := db.bolt.Load()
		btx, err := bolt.Begin(false)
		if !errors.Is(err, berrors.ErrDatabaseNotOpen) || db.bolt.Load() == bolt {
			return btx, err
		}
	}
}

func (db *Store) update(f func(btx *bbolt.Tx) error) error {
	return db.exclusively(func() error {
		if err := db.damage.writable(); err != nil {
			return withRepairHint(err)
		}
		return DiskError(db.bolt.Load().Update(func(btx *bbolt.Tx) error {
			if err := f(btx); err != nil {
				return err
			}
			return db.beforeWrite()
		}))
	})
}

// exclusively calls f while nobody else writes or closes the store. It refuses a closed store,
// whose files may belong to another process by now.
func (db *Store) exclusively(f func() error) error {
	return db.catchDamage(func() error {
		db.writes.Lock()
		defer db.writes.Unlock()
		if db.closed {
			return berrors.ErrDatabaseNotOpen
		}
		return f()
	})
}

// Close saves the journal, unless a change is under way, and releases the files. It leaves a broken
// store open: closing would wait forever for the locks that bbolt still holds.
func (db *Store) Close() error {
	if tx := db.tryEdit(); tx != nil {
		_ = tx.EndJournal() // otherwise the next Open does
		tx.Abort()
	}
	db.pins.Lock()
	db.endEpoch(berrors.ErrDatabaseNotOpen)
	db.erasures.Add(1)
	db.pins.Unlock()
	if db.broken.Load() {
		return nil
	}
	db.writes.Lock()
	defer db.writes.Unlock()
	db.closed = true
	db.closeJournal()
	return db.bolt.Load().Close()
}

// Schema returns the store's schema, nil before SetSchema. Callers must not change it.
func (db *Store) Schema() *schemas.Schema { return db.state.Load().Schema }

// Revision counts the changes of rows and schema since the store was opened.
func (db *Store) Revision() uint64 { return db.state.Load().Revision }

// Changes returns a channel that receives a value after rows or schema changed. Only one goroutine
// may receive.
func (db *Store) Changes() <-chan struct{} { return db.changed }
