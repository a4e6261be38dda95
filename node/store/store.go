// Package store keeps a node's private rows encrypted on disk. It imports files, gives rows by part
// and schema, deletes an import so that no copy of the file gives its rows back, and makes and
// restores backups.
//
//	s, err := store.Open(dir, dataKey)
//	err = s.SetSchema(schema)
//	_, err = s.Import(ctx, file, store.Source{Name: "sessions.csv"})
//	rows, err := s.Rows(store.Train)
package store

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"choir.example/internal/leaf/kind"
	"choir.example/internal/leaf/shred"
	"choir.example/model/data"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

// Part is one of the disjoint parts into which a node's examples are divided.
type Part string

// Parts: Train is trained on, Validation measures models in rounds, Held is for the owner's own
// tests.
const (
	Train      Part = "train"
	Validation Part = "validation"
	Held       Part = "held"
)

// Parts returns all parts.
func Parts() []Part { return []Part{Train, Validation, Held} }

// Store is one table of a node's private data, in a bbolt file of mode 0600. Its rows lie in blocks,
// each sealed under a random key. A directory lists the blocks with their keys, and is sealed under a
// wrapping key. That key is in a second file, sealed under the node's data key. Deleting rows
// replaces the wrapping key, so that no copy of the first file gives them back. A Store is safe for
// concurrent use. Only one process at a time may open it.
//
//	buckets  meta       "layout"; "schema" and "root", sealed under the data key
//	         directory  slot → block, import or value, sealed under the wrapping key
//	         blobs      number → rows of a block, or a large value, sealed under a key of its own
//	         answered   digest of a prediction's id, row and place in a basket → place of its block
type Store struct {
	path    string
	largest int64                    // size in bytes up to which it takes rows
	db      atomic.Pointer[bbolt.DB] // shrink replaces it
	writes  sync.Mutex               // held while writing to db or the keys, and while replacing db
	closed  bool                     // guarded by writes
	box     *seal.Box
	now     func() time.Time
	log     *slog.Logger
	changed chan struct{} // holds a value after rows or schema changed
	// is called before each write that lasts, and can make it fail; tests inject faults with it
	beforeWrite func() error
	// bbolt panicked and may still hold its locks, or the file is not what state says
	broken  atomic.Bool
	damages damages
	counts  counts

	state               atomic.Pointer[state]
	lastBlob, lastPlace atomic.Uint64 // the highest numbers given out

	edits chan struct{} // the edit lock: holds a value while a change may commit
	keys  *keyFile      // guarded by edits
	drift uint64        // guarded by edits; see answers.go

	mu       sync.Mutex // guards underway; locked after edits
	underway int        // changes that began without the edit lock

	pins      sync.Mutex // guards the fields below, and is held to replace state
	snapshots map[*Snapshot]struct{}
	era       era
	retired   []retiredBlob
}

// Files of the store, in the node's directory.
const (
	FileName     = "store.db"
	KeysFileName = "store.keys"
)

// layout is the version of the buckets and their contents.
const layout = "3"

var (
	bucketMeta      = []byte("meta")
	bucketDirectory = []byte("directory")
	bucketBlobs     = []byte("blobs")
	bucketAnswers   = []byte("answered")

	buckets = [][]byte{bucketMeta, bucketDirectory, bucketBlobs, bucketAnswers}
)

// Open opens the store in a node's directory, or makes one, under the node's data key. It refuses a
// damaged file. It converts the store of an earlier version, which cannot open it afterwards.
func Open(dir string, dataKey *seal.Box) (*Store, error) { return openLogged(dir, dataKey, nil) }

// openLogged is Open with a log, which may be nil.
func openLogged(dir string, dataKey *seal.Box, log *slog.Logger) (*Store, error) {
	return openStore(filepath.Join(dir, FileName), dataKey.Sub("store"), log)
}

// What to do about a damaged store, and about one of a later version.
const (
	damageCure = "remove it, and restore a backup or import the data again"
	newerCure  = "a newer choir wrote it; use that one, or restore a backup that this one made"
)

func openStore(path string, box *seal.Box, log *slog.Logger) (*Store, error) {
	s := newStore(path, box, log)
	if err := s.start(); err != nil {
		return nil, err
	}
	return s, nil
}

func newStore(path string, box *seal.Box, log *slog.Logger) *Store {
	return &Store{path: path, box: box, now: time.Now, changed: make(chan struct{}, 1),
		log: cmp.Or(log, slog.New(slog.DiscardHandler)), beforeWrite: func() error { return nil },
		largest: largestStore(), edits: make(chan struct{}, 1), snapshots: map[*Snapshot]struct{}{},
		era: newEra()}
}

// start opens the files.
func (s *Store) start() error {
	_, missing := os.Lstat(s.path)
	err := s.verify()
	if err == nil {
		err = s.open(false)
	}
	if err != nil {
		return openError(s.path, err)
	}
	if err := s.prepare(errors.Is(missing, fs.ErrNotExist)); err != nil {
		return errors.Join(openError(s.path, err), s.Close())
	}
	return nil
}

func openError(path string, err error) error {
	switch {
	case errors.Is(err, berrors.ErrTimeout):
		return kind.Of(fmt.Errorf("open store %s: another process uses this directory; stop that process, or use another directory", path), berrors.ErrTimeout)
	case isTooLarge(err):
		return fmt.Errorf("open store %s: %w; %s", path, diskError(err), tooLargeCure)
	case errors.Is(err, errDamaged):
		return fmt.Errorf("open store %s: %w; %s", path, err, damageCure)
	}
	return fmt.Errorf("open store %s: %w", path, diskError(err))
}

// Errors that callers check for, besides ErrNoImport and ErrAnswered.
var (
	ErrDiskFull  = errors.New("the disk is full; make room and try again")
	ErrNoSchema  = errors.New("the store has no schema yet")
	ErrHoldsRows = errors.New("it holds rows; restore into an empty store")
	// ErrNotImported matches every error of an import.
	ErrNotImported = errors.New("nothing was imported")
	// ErrNotStored matches errors of an import that read the rows but could not write them.
	ErrNotStored     = errors.New("the store could not be written")
	ErrDamagedBackup = errors.New("the backup is damaged or incomplete, or this is not a backup")
	ErrNoBackup      = errors.New("this is not a backup of a store, or another version of choir made it")
)

// diskError turns the system's errors for a lack of room into ErrDiskFull and ErrTooLarge.
func diskError(err error) error {
	if isTooLarge(err) && !errors.Is(err, ErrTooLarge) {
		return fmt.Errorf("%w: %w", ErrTooLarge, err)
	}
	if IsDiskFull(err) {
		return fmt.Errorf("%w: %w", ErrDiskFull, err)
	}
	return err
}

func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// verify checks the pages of an existing store. The lock keeps other processes from writing
// meanwhile.
func (s *Store) verify() error {
	info, err := os.Stat(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	switch {
	case !info.Mode().IsRegular():
		return errors.New("it is not a file")
	case info.Size() == 0:
		return damagef("it is empty")
	case info.Size() > math.MaxInt: // bbolt keeps the size in an int
		return fmt.Errorf("%w: it has %d MiB", ErrTooLarge, info.Size()>>20)
	}
	if err := s.open(true); err != nil {
		if isOutside(err) {
			return err
		}
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	return errors.Join(checkPages(s.path), s.db.Load().Close())
}

func (s *Store) open(readOnly bool) error {
	return s.catchDamage(func() error {
		var file *os.File
		db, err := bbolt.Open(s.path, 0o600, &bbolt.Options{Timeout: time.Second, ReadOnly: readOnly,
			OpenFile: func(name string, flag int, mode os.FileMode) (_ *os.File, err error) {
				file, err = os.OpenFile(name, flag, mode)
				return file, err
			}})
		if err != nil {
			return err
		}
		if !isAt(file, s.path) { // another process replaced the file while this one waited for the lock
			return errors.Join(berrors.ErrTimeout, db.Close())
		}
		s.db.Store(db)
		return nil
	})
}

// isAt reports whether path still names the open file.
func isAt(f *os.File, path string) bool {
	opened, err := f.Stat()
	if err != nil {
		return false
	}
	found, err := os.Stat(path)
	return err == nil && os.SameFile(opened, found)
}

// prepare completes a new store, loads the directory, and finishes interrupted work. A store of this
// layout opens even if the disk is too full for that.
func (s *Store) prepare(fresh bool) error {
	var missing error
	s.keys, missing = openKeyFile(filepath.Join(filepath.Dir(s.path), KeysFileName), s.box)
	if missing != nil && !errors.Is(missing, fs.ErrNotExist) {
		return missing
	}
	s.keys.beforeWrite = s.beforeWrite
	err := errors.Join(removeIfThere(s.newPath()), shred.File(s.keys.newPath()))
	if err != nil && !IsDiskFull(err) {
		return err
	}
	// Without the keys, making the store may have been interrupted.
	if err := s.reachLayout(fresh || missing != nil, missing); err != nil {
		return err
	}
	if err := s.view(func(tx *bbolt.Tx) error { return s.loadState(tx, missing) }); err != nil {
		return err
	}
	if err := s.migrate(); err != nil {
		return err
	}
	for _, finish := range []func() error{s.finishDestruction, s.mendAnswers,
		func() error { return s.collect(0) }} {
		if err := finish(); err != nil && !IsDiskFull(err) {
			return err
		}
	}
	return nil
}

// reachLayout makes the buckets of this layout in a new store and in one of layout 2. It refuses a
// store with missing buckets or of another version. missing is the error of a missing file of keys.
func (s *Store) reachLayout(fresh bool, missing error) error {
	found := ""
	err := s.view(func(tx *bbolt.Tx) error {
		meta := tx.Bucket(bucketMeta)
		if meta == nil {
			return onlyIf(!fresh, damagef("its part %q is missing", bucketMeta))
		}
		switch found = string(meta.Get(metaLayout)); found {
		case layout:
			return checkBuckets(tx, buckets)
		case oldLayout:
			return s.checkOld(tx, missing)
		case "", "1":
			return fmt.Errorf("its layout is %q, want %q: another version of choir made it; "+
				"remove it and import the data again", found, layout)
		}
		return fmt.Errorf("its layout is %q, want %q: %s", found, layout, newerCure)
	})
	if err != nil || found == layout {
		return err
	}
	key := keyName{hex.EncodeToString(s.box.NewKey()[:8]), 1}
	if found == oldLayout { // the keys come first: from then on older programs refuse the store
		if err := s.keys.add(key); err != nil {
			return migrationError(err)
		}
		return migrationError(s.makeBuckets(key))
	}
	return s.makeBuckets(key) // its keys follow, because keys without buckets mean damage
}

func checkBuckets(tx *bbolt.Tx, names [][]byte) error {
	for _, name := range names {
		if tx.Bucket(name) == nil {
			return damagef("its part %q is missing", name)
		}
	}
	return nil
}

// makeBuckets makes an empty directory.
func (s *Store) makeBuckets(key keyName) error {
	return s.update(func(tx *bbolt.Tx) error {
		for _, name := range buckets {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		meta := tx.Bucket(bucketMeta)
		return errors.Join(meta.Put(metaLayout, []byte(layout)),
			meta.Put(metaRoot, s.sealRoot(root{key: key})))
	})
}

// loadState reads the first state. missing is the error of a missing file of keys.
func (s *Store) loadState(tx *bbolt.Tx, missing error) (err error) {
	st := &state{}
	if err := s.loadSchema(tx, st); err != nil {
		return err
	}
	if st.root, err = s.loadRoot(tx); err != nil {
		return err
	}
	if s.keys.keys[st.key.String()] == nil {
		switch {
		case s.keys.hasLater(st.key):
			return fmt.Errorf("rows were deleted, but this file still has them: it is an older copy; %s",
				damageCure)
		case st.sum != 0 || tx.Bucket(oldImports) != nil:
			return cmp.Or(missing, fmt.Errorf("%s lacks its key: put back the file that belongs to it, "+
				"or %s", KeysFileName, damageCure))
		}
		if err := s.keys.add(st.key); err != nil {
			return err
		}
	}
	s.lastBlob.Store(st.lastBlob)
	s.lastPlace.Store(st.lastPlace)
	if err := s.loadDirectory(tx, st); err != nil {
		return err
	}
	s.state.Store(st)
	return errors.Join(s.checkBlobs(tx, st), s.loadDrift(tx, st))
}

// catchDamage turns bbolt's panics and memory faults into errors. They happen if the file changes
// while it is open, or if the disk fails. From then on every call fails.
func (s *Store) catchDamage(f func() error) (err error) {
	if s.broken.Load() {
		return damagef("an earlier access failed")
	}
	faults := debug.SetPanicOnFault(true)
	defer func() {
		debug.SetPanicOnFault(faults)
		if r := recover(); r != nil {
			s.broken.Store(true)
			err = damagef("%v", r)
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

func (s *Store) update(f func(tx *bbolt.Tx) error) error {
	return s.exclusively(func() error {
		if err := s.damages.writable(); err != nil {
			return err
		}
		return diskError(s.db.Load().Update(func(tx *bbolt.Tx) error {
			if err := f(tx); err != nil {
				return err
			}
			return s.beforeWrite()
		}))
	})
}

// exclusively calls f while nobody else writes or closes the store. It refuses a closed store, whose
// files may belong to another process by now.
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

// Close releases the file. It leaves a broken store open: closing would wait forever for the locks
// that bbolt still holds.
func (s *Store) Close() error {
	s.pins.Lock()
	s.endEra(berrors.ErrDatabaseNotOpen)
	s.pins.Unlock()
	if s.broken.Load() {
		return nil
	}
	s.writes.Lock()
	defer s.writes.Unlock()
	s.closed = true
	return s.db.Load().Close()
}

// Schema returns the store's schema, nil before SetSchema. Callers must not change it.
func (s *Store) Schema() *data.Schema { return s.state.Load().schema }

// SetSchema sets the schema of the store's rows. A store with rows accepts only the same schema or
// one that has grown from it. Known categories then keep their numbers.
func (s *Store) SetSchema(schema *data.Schema) error {
	if err := schema.Validate(); err != nil {
		return err
	}
	s.mu.Lock()
	next, err := s.nextSchema(schema) // these answers do not wait for a long change
	s.mu.Unlock()
	if next == nil {
		return err
	}
	c, err := s.edit(context.Background())
	if err != nil {
		return err
	}
	defer c.abort()
	s.mu.Lock()
	defer s.mu.Unlock()
	if next, err = s.nextSchema(schema); next == nil {
		return err
	}
	if err := c.changeKey(next); err != nil {
		return err
	}
	c.setSchema(next)
	if err := c.commit(); err != nil {
		return fmt.Errorf("set schema of %s: %w", s.path, err)
	}
	return nil
}

// nextSchema returns the store's own copy of a new schema, nil if it has that schema already. The
// caller holds mu.
func (s *Store) nextSchema(schema *data.Schema) (*data.Schema, error) {
	st := s.state.Load()
	held := st.schema
	if held != nil && (len(st.imports) > 0 || s.underway > 0) {
		if !schema.Covers(held) {
			return nil, fmt.Errorf("store %s holds rows of schema %s, which differs from schema %s: %s; use the former, another directory, or delete all imports first",
				s.path, held.Name, schema.Name, SchemaDifference(schema, held, "store"))
		}
		schema = schema.After(held)
	}
	own, err := data.ParseSchema(schema.Encode()) // a copy that the caller cannot change
	if err != nil || held != nil && held.Digest() == own.Digest() {
		return nil, err
	}
	if s.underway > 0 {
		return nil, fmt.Errorf("an import into %s is under way with the old schema; set the new one when it has finished", s.path)
	}
	return own, nil
}

// Revision counts the changes of rows and schema since the store was opened.
func (s *Store) Revision() uint64 { return s.state.Load().revision }

// Changes returns a channel that receives a value after rows or schema changed. Only one goroutine
// may receive.
func (s *Store) Changes() <-chan struct{} { return s.changed }

// onlyIf returns err if yes, else nil.
func onlyIf(yes bool, err error) error {
	if yes {
		return err
	}
	return nil
}
