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
	largest  int64                    // size in bytes up to which it takes rows
	db       atomic.Pointer[bbolt.DB] // shrink replaces it
	writes   sync.Mutex               // held while writing to db or the keys, and while replacing db
	closed   bool                     // guarded by writes
	box      *seal.Box
	now      func() time.Time
	erasures atomic.Uint64 // see Snapshot.Erased
	log      *slog.Logger
	changed  chan struct{} // holds a value after rows or schema changed
	// tombstones and keep, which all tables of a node share
	forgetting *forgetting
	tables     *Tables // that it belongs to; nil if it was opened alone
	// is called before each write that lasts, and can make it fail; tests inject faults with it
	beforeWrite func() error
	// bbolt panicked and may still hold its locks, or the file is not what state says
	broken  atomic.Bool
	damages damages
	counts  counts
	hashed  hashedCounts
	stream  stream
	refusal atomic.Pointer[importlog.Refusal] // the latest, also if it could not be saved

	state               atomic.Pointer[state]
	lastBlob, lastPlace atomic.Uint64 // the highest numbers given out
	mapped              atomic.Int64  // bytes read from the file since releaseMapping

	edits chan struct{} // the edit lock: holds a value while a change may commit
	keys  *keyFile      // guarded by edits
	drift uint64        // guarded by edits; see answers.go

	journal journal // guarded by edits

	mu       sync.Mutex // guards underway; locked after edits
	underway int        // changes that began without the edit lock

	pins      sync.Mutex // guards the fields below, and is held to replace state
	snapshots map[*Snapshot]struct{}
	era       era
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
	bucketAnswers   = []byte("answered")

	buckets = [][]byte{bucketMeta, bucketDirectory, bucketBlobs, bucketAnswers}
)

// catchDamage turns bbolt's panics and memory faults into errors. They happen if the file changes
// while it is open, or if the disk fails. From then on every call fails.
func (s *Store) catchDamage(f func() error) (err error) {
	if s.broken.Load() {
		return withCure(damagef("an earlier access failed"))
	}
	faults := debug.SetPanicOnFault(true)
	defer func() {
		debug.SetPanicOnFault(faults)
		if r := recover(); r != nil {
			s.broken.Store(true)
			err = withCure(damagef("%v", r))
		}
	}()
	return f()
}

func (s *Store) view(f func(tx *bbolt.Tx) error) error {
	return s.catchDamage(func() error {
		tx, err := s.beginView()
		if err != nil {
			return err
		}
		return errors.Join(f(tx), tx.Rollback())
	})
}

// beginView starts a read transaction in the current file.
func (s *Store) beginView() (*bbolt.Tx, error) {
	for {
		db := s.db.Load()
		tx, err := db.Begin(false)
		if !errors.Is(err, berrors.ErrDatabaseNotOpen) || s.db.Load() == db {
			return tx, err
		}
	}
}

func (s *Store) update(f func(tx *bbolt.Tx) error) error {
	return s.exclusively(func() error {
		if err := s.damages.writable(); err != nil {
			return withCure(err)
		}
		return diskError(s.db.Load().Update(func(tx *bbolt.Tx) error {
			if err := f(tx); err != nil {
				return err
			}
			return s.beforeWrite()
		}))
	})
}

// exclusively calls f while nobody else writes or closes the store. It refuses a closed store,
// whose files may belong to another process by now.
func (s *Store) exclusively(f func() error) error {
	return s.catchDamage(func() error {
		s.writes.Lock()
		defer s.writes.Unlock()
		if s.closed {
			return berrors.ErrDatabaseNotOpen
		}
		return f()
	})
}

// Close saves the journal, unless a change is under way, and releases the files. It leaves a broken
// store open: closing would wait forever for the locks that bbolt still holds.
func (s *Store) Close() error {
	if c := s.editIfFree(); c != nil {
		_ = c.endJournal() // otherwise the next Open does
		c.abort()
	}
	s.pins.Lock()
	s.endEra(berrors.ErrDatabaseNotOpen)
	s.erasures.Add(1)
	s.pins.Unlock()
	if s.broken.Load() {
		return nil
	}
	s.writes.Lock()
	defer s.writes.Unlock()
	s.closed = true
	s.closeJournal()
	return s.db.Load().Close()
}

// Schema returns the store's schema, nil before SetSchema. Callers must not change it.
func (s *Store) Schema() *schemas.Schema { return s.state.Load().schema }

// Revision counts the changes of rows and schema since the store was opened.
func (s *Store) Revision() uint64 { return s.state.Load().revision }

// Changes returns a channel that receives a value after rows or schema changed. Only one goroutine
// may receive.
func (s *Store) Changes() <-chan struct{} { return s.changed }
