package engine

import (
	"errors"
	"log/slog"
	"os"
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
	groupSplits groupSplits

	path    string
	maxSize int64                    // file size in bytes above which new rows are rejected
	bolt    atomic.Pointer[bbolt.DB] // the open bbolt file; compaction replaces it
	// This mutex is held during every write to the bbolt file or the key file, and while compaction
	// replaces the bbolt file.
	writes sync.Mutex
	closed bool // set by Close; guarded by the writes mutex
	box    *seal.Box
	now    func() time.Time
	// erasures is a counter that is incremented by each committed erasure, and by Close.
	// Snapshot.Erased checks whether the counter has changed.
	erasures atomic.Uint64
	log      *slog.Logger
	changed  chan struct{} // signalled when the rows or the schema change

	beforeWrite func() error // test hook; see Config.BeforeWrite
	// broken is true if bbolt panicked and may still hold its locks, or if the file no longer
	// matches the in-memory state.
	broken atomic.Bool
	damage knownDamage

	state               atomic.Pointer[State]
	lastBlob, lastPlace atomic.Uint64 // highest blob id and block position allocated so far
	// mapped is the number of bytes read from the memory-mapped file since its pages were last
	// released (see releaseMapping).
	mapped atomic.Int64

	// edits is a channel of capacity 1 that serves as the edit lock. A transaction must hold this
	// lock to commit.
	edits chan struct{}
	keys  *keyFile // the table's key file; guarded by the edit lock
	// hintDrift is the difference between two checksums: that of the feedback index and that of the
	// feedback rows. It is 0 if the index is up to date. The edit lock guards this field.
	hintDrift uint64

	// spareRows holds *Rows. A commit of one row reads its whole block, and that much garbage would
	// make the collector delay predictions.
	spareRows sync.Pool

	journal journal // write-ahead log for small commits; guarded by the edit lock
	queue   commitQueue
	// syncJournal is syncData, except in tests.
	syncJournal func(*os.File) error

	// mu guards the staging field. Code that needs both mu and the edit lock must acquire the edit
	// lock first.
	mu      sync.Mutex
	staging int // number of open transactions started by Begin

	// This mutex guards the fields below. A commit also holds it while replacing DB.state.
	pins      sync.Mutex
	snapshots map[*Snapshot]struct{}
	epoch     epoch
	retired   []retiredBlob
	// saved is the version of the last State that was written to the bbolt file. Later states exist
	// only in the journal and in memory.
	saved uint64
	// unsaved holds the encrypted blobs of journalled commits, keyed by blob id. They stay here
	// until a checkpoint writes them to the bbolt file.
	unsaved map[uint64][]byte
}

// Names of the store's files in the node's directory.
const (
	FileName     = "store.db"
	KeysFileName = "store.keys"
)

// layout is the version string of the file format. A stored version that differs from it in only
// one bit is treated as file damage. Any future version string must therefore differ from this one
// in at least two bits.
const layout = "3"

var (
	bucketMeta      = []byte("meta")
	bucketDirectory = []byte("directory")
	bucketBlobs     = []byte("blobs")
	bucketFeedback  = []byte("answered")

	buckets = [][]byte{bucketMeta, bucketDirectory, bucketBlobs, bucketFeedback}
)

// catchDamage calls f and converts bbolt panics and memory faults into errors. These occur if the
// file is modified while it is open, or if the disk fails. After the first panic or fault, the
// database is marked as broken and every later call fails.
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

// beginView starts a read-only bbolt transaction. It retries if compaction replaces the bbolt file
// at the same moment.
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

// Close closes the table's files. If no transaction holds the edit lock, it first moves the
// journalled changes into the bbolt file. If the database is broken (see Broken), Close leaves the
// files open, because closing them would deadlock on the locks that bbolt still holds.
func (db *DB) Close() error {
	if tx := db.tryEdit(); tx != nil {
		// If this fails, the changes stay in the journal, and the next Open replays them.
		_ = tx.EndJournal()
		tx.Abort()
	}
	db.pins.Lock()
	db.endEpoch(berrors.ErrDatabaseNotOpen)
	db.erasures.Add(1)
	db.pins.Unlock()
	if db.broken.Load() {
		return nil
	}
	db.queue.syncing <- struct{}{}
	defer func() { <-db.queue.syncing }()
	db.writes.Lock()
	defer db.writes.Unlock()
	db.closed = true
	db.closeJournal()
	return db.bolt.Load().Close()
}

// Schema returns the store's schema, or nil if none has been set. Callers must not modify it.
func (db *DB) Schema() *schemas.Schema { return db.state.Load().Schema }

// QueuedSchema is like Schema, but includes the extensions of commits that are not durable yet. Use
// it only to parse rows for a transaction from Join.
func (db *DB) QueuedSchema() *schemas.Schema {
	q := &db.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if n := len(q.groups); n > 0 {
		return q.groups[n-1].state.Schema
	}
	return db.Schema()
}

// State returns the newest durable state. Use a Snapshot to read its blocks.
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
