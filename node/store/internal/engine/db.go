package engine

import (
	"errors"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

// DB is the open database of one table. It is safe for concurrent use. Only one process at a time
// may open it.
type DB struct {
	path     string
	maxSize  int64                    // file size in bytes above which new rows are rejected
	bolt     atomic.Pointer[bbolt.DB] // replaced by shrink
	writes   sync.Mutex               // held while writing to bolt or the key file, or replacing bolt
	closed   bool                     // guarded by writes
	box      *seal.Box
	now      func() time.Time
	erasures atomic.Uint64 // see Snapshot.Erased
	log      *slog.Logger
	changed  chan struct{} // signalled when the rows or the schema change

	beforeWrite func() error // see Config
	// broken is true if bbolt panicked and may still hold its locks, or if the file no longer
	// matches the in-memory state.
	broken atomic.Bool
	damage knownDamage

	state               atomic.Pointer[State]
	lastBlob, lastPlace atomic.Uint64 // highest blob id and Block.Place allocated so far
	mapped              atomic.Int64  // bytes read since the last releaseMapping

	edits     chan struct{} // the edit lock, held by the transaction that may commit
	keys      *keyFile      // guarded by edits
	hintDrift uint64        // guarded by edits; see feedbackindex.go

	journal journal // guarded by edits

	mu      sync.Mutex // guards staging; acquire after edits
	staging int        // number of open transactions started by Begin

	pins      sync.Mutex // guards the fields below; also held when replacing state
	snapshots map[*Snapshot]struct{}
	epoch     epoch
	retired   []retiredBlob
	saved     uint64            // version of the state saved in the bbolt file; see journal.go
	unsaved   map[uint64][]byte // encrypted blobs that no checkpoint has saved yet, by id
}

// Names of the store's files in the node's directory.
const (
	FileName     = "store.db"
	KeysFileName = "store.keys"
)

// layout is the version of the file format. The string of a future version must differ from this
// one in more than one bit, or it will be mistaken for a damaged copy of this string.
const layout = "3"

var (
	bucketMeta      = []byte("meta")
	bucketDirectory = []byte("directory")
	bucketBlobs     = []byte("blobs")
	bucketFeedback  = []byte("answered")

	buckets = [][]byte{bucketMeta, bucketDirectory, bucketBlobs, bucketFeedback}
)

// catchDamage calls f and converts bbolt panics and memory faults into errors. These occur if the
// file is modified while it is open, or if the disk fails. After the first one, every call fails.
func (db *DB) catchDamage(f func() error) (err error) {
	if db.broken.Load() {
		return withRepairHint(damagef("an earlier read or write failed"))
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

func (db *DB) view(f func(btx *bbolt.Tx) error) error {
	return db.catchDamage(func() error {
		btx, err := db.beginView()
		if err != nil {
			return err
		}
		return errors.Join(f(btx), btx.Rollback())
	})
}

// beginView starts a read-only bbolt transaction, retrying if shrink replaces the file
// concurrently.
func (db *DB) beginView() (*bbolt.Tx, error) {
	for {
		bolt := db.bolt.Load()
		btx, err := bolt.Begin(false)
		if !errors.Is(err, berrors.ErrDatabaseNotOpen) || db.bolt.Load() == bolt {
			return btx, err
		}
	}
}

func (db *DB) update(f func(btx *bbolt.Tx) error) error {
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

// exclusively calls f while blocking other writes and Close. It fails if the store is closed,
// because another process may have opened the files since.
func (db *DB) exclusively(f func() error) error {
	return db.catchDamage(func() error {
		db.writes.Lock()
		defer db.writes.Unlock()
		if db.closed {
			return berrors.ErrDatabaseNotOpen
		}
		return f()
	})
}

// Close checkpoints the journal, unless a transaction is in progress, and closes the files. It
// leaves a broken store open, because closing would deadlock on the locks that bbolt still holds.
func (db *DB) Close() error {
	if tx := db.tryEdit(); tx != nil {
		_ = tx.EndJournal() // on failure, the next Open replays the journal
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

// Schema returns the store's schema, or nil if none has been set. Callers must not modify it.
func (db *DB) Schema() *schemas.Schema { return db.state.Load().Schema }

// State returns the most recently committed state. Use a Snapshot to read its blocks.
func (db *DB) State() *State { return db.state.Load() }

// Path returns the path of the bbolt file.
func (db *DB) Path() string { return db.path }

// Now returns the current time of the clock that provides the arrival times of rows.
func (db *DB) Now() time.Time { return db.now() }

// Log returns the logger that was set in Config.
func (db *DB) Log() *slog.Logger { return db.log }

// Changes returns a channel that is signalled when the rows or the schema change. Only one
// goroutine may receive from it.
func (db *DB) Changes() <-chan struct{} { return db.changed }

// NotifyChanged signals the Changes channel, unless a signal is already pending.
func (db *DB) NotifyChanged() {
	select {
	case db.changed <- struct{}{}:
	default:
	}
}
