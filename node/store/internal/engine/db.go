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

// DB is the open files of one table. It is safe for concurrent use. Only one process at a time may
// open it.
type DB struct {
	path     string
	maxSize  int64                    // size in bytes up to which it takes rows
	bolt     atomic.Pointer[bbolt.DB] // shrink replaces it
	writes   sync.Mutex               // held while writing to bolt or the keys, or replacing bolt
	closed   bool                     // guarded by writes
	box      *seal.Box
	now      func() time.Time
	erasures atomic.Uint64 // see Snapshot.Erased
	log      *slog.Logger
	changed  chan struct{} // holds a value after rows or schema changed

	beforeWrite func() error // see Config
	// bbolt panicked and may still hold its locks, or the file is not what state says
	broken atomic.Bool
	damage knownDamage

	state               atomic.Pointer[State]
	lastBlob, lastPlace atomic.Uint64 // the highest numbers given out
	mapped              atomic.Int64  // bytes read from the file since releaseMapping

	edits     chan struct{} // the edit lock: holds a value while a transaction may commit
	keys      *keyFile      // guarded by edits
	hintDrift uint64        // guarded by edits; see feedbackindex.go

	journal journal // guarded by edits

	mu      sync.Mutex // guards staging; locked after edits
	staging int        // number of open transactions from Begin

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
func (db *DB) catchDamage(f func() error) (err error) {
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

func (db *DB) view(f func(btx *bbolt.Tx) error) error {
	return db.catchDamage(func() error {
		btx, err := db.beginView()
		if err != nil {
			return err
		}
		return errors.Join(f(btx), btx.Rollback())
	})
}

// beginView starts a read bbolt transaction in the current file.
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

// exclusively calls f while nobody else writes or closes the store. It refuses a closed store,
// whose files may belong to another process by now.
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

// Close saves the journal, unless a transaction is under way, and releases the files. It leaves a
// broken store open: closing would wait forever for the locks that bbolt still holds.
func (db *DB) Close() error {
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
func (db *DB) Schema() *schemas.Schema { return db.state.Load().Schema }

// State returns the current contents. Use a Snapshot to read its blocks.
func (db *DB) State() *State { return db.state.Load() }

// Path returns the path of the bbolt file.
func (db *DB) Path() string { return db.path }

// Now returns the arrival time of a row that arrives now.
func (db *DB) Now() time.Time { return db.now() }

// Log returns the logger of Config.
func (db *DB) Log() *slog.Logger { return db.log }

// Changes returns a channel that receives a value after rows or schema changed. Only one goroutine
// may receive.
func (db *DB) Changes() <-chan struct{} { return db.changed }

// NotifyChanged sends a value to Changes, unless one is still unread.
func (db *DB) NotifyChanged() {
	select {
	case db.changed <- struct{}{}:
	default:
	}
}
