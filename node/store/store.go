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
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"choir.example/internal/leaf/kind"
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

// Store is a node's private data, in a bbolt file of mode 0600. Each import has a key of its own,
// and its record and rows are sealed under it, value by value. The keys are in a second file,
// sealed under the node's data key. Deleting an import destroys its key, so that no copy of the
// first file can be decrypted. A Store is safe for concurrent use. Only one process at a time may
// open it.
//
//	buckets  meta     "layout"; "schema" and "index", sealed under the data key
//	         imports  id → record, sealed under the import's key
//	         rows     id → bucket of row number → row, sealed under the import's key
//	         answers  digest of a prediction's id, row and place in a basket → number of its row
//	         erased   ids whose keys must not exist any more
type Store struct {
	path     string
	largest  int64                    // size in bytes up to which it takes rows
	db       atomic.Pointer[bbolt.DB] // shrink replaces it
	writes   sync.Mutex               // held while writing to db or replacing it
	box      *seal.Box
	keys     *keyFile
	now      func() time.Time
	schema   atomic.Pointer[data.Schema] // nil until set
	revision atomic.Uint64               // number of changes since the store was opened
	changed  chan struct{}               // holds a value after rows or schema changed
	// bbolt panicked and may still hold its locks
	broken  atomic.Bool
	damages damages
	counts  counts

	// guards the fields below; locked before a transaction begins, for reading to read rows
	mu       sync.RWMutex
	stored   map[string]*storedImport // by id
	underway int                      // imports and restores under way
}

// Files of the store, in the node's directory.
const (
	FileName     = "store.db"
	KeysFileName = "store.keys"
)

// layout is the version of the buckets and their contents.
const layout = "2"

var (
	bucketMeta    = []byte("meta")
	bucketImports = []byte("imports")
	bucketRows    = []byte("rows")
	bucketAnswers = []byte("answers")
	bucketErased  = []byte("erased")

	buckets = [][]byte{bucketMeta, bucketImports, bucketRows, bucketAnswers, bucketErased}
)

// Open opens the store in a node's directory, or makes one, under the node's data key. It refuses a
// damaged file.
func Open(dir string, dataKey *seal.Box) (*Store, error) {
	return openStore(filepath.Join(dir, FileName), dataKey.Sub("store"))
}

// damageCure tells the owner of a damaged store what to do.
const damageCure = "remove it, and restore a backup or import the data again"

func openStore(path string, box *seal.Box) (*Store, error) {
	s := &Store{path: path, box: box, now: time.Now, changed: make(chan struct{}, 1),
		largest: largestStore()}
	_, missing := os.Lstat(path)
	err := s.verify()
	if err == nil {
		err = s.open(false)
	}
	if err != nil {
		return nil, openError(path, err)
	}
	if err := s.prepare(errors.Is(missing, fs.ErrNotExist)); err != nil {
		return nil, errors.Join(openError(path, err), s.Close())
	}
	return s, nil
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

// prepare completes a new store, loads schema and imports, and finishes interrupted work.
func (s *Store) prepare(fresh bool) error {
	var missing error
	s.keys, missing = openKeyFile(filepath.Join(filepath.Dir(s.path), KeysFileName), s.box)
	switch {
	case errors.Is(missing, fs.ErrNotExist):
		fresh = true // making it was interrupted, or its keys are missing
	case missing != nil:
		return missing
	}
	if err := s.view(func(tx *bbolt.Tx) error { return checkLayout(tx, fresh) }); err != nil {
		return err
	}
	if fresh {
		if err := s.make(missing); err != nil {
			return err
		}
	}
	if err := s.view(s.loadSchema); err != nil {
		return err
	}
	if err := s.loadImports(); err != nil {
		return err
	}
	if err := errors.Join(s.cleanUp(), removeIfThere(s.newPath())); err != nil {
		return err
	}
	return s.shrink()
}

// make creates the buckets of a new store and then the file of keys. A store that has this file but
// lacks buckets has lost them.
func (s *Store) make(missing error) error {
	err := s.update(func(tx *bbolt.Tx) error {
		for _, name := range buckets {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		if first, _ := tx.Bucket(bucketImports).Cursor().First(); first != nil {
			return missing
		}
		return tx.Bucket(bucketMeta).Put([]byte("layout"), []byte(layout))
	})
	if err != nil {
		return err
	}
	return s.keys.write(s.keys.keys)
}

// checkLayout refuses a store with missing buckets or of another version.
func checkLayout(tx *bbolt.Tx, fresh bool) error {
	meta := tx.Bucket(bucketMeta)
	if meta == nil && fresh {
		return nil
	}
	for _, name := range buckets {
		if tx.Bucket(name) == nil && !fresh {
			return damagef("its part %q is missing", name)
		}
	}
	if v := meta.Get([]byte("layout")); string(v) != layout {
		return fmt.Errorf("its layout is %q, want %q: another version of choir made it; remove it and import the data again", v, layout)
	}
	return nil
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
	return s.catchDamage(func() error {
		s.writes.Lock()
		defer s.writes.Unlock()
		if err := s.damages.writable(); err != nil {
			return err
		}
		return diskError(s.db.Load().Update(f))
	})
}

func (s *Store) loadSchema(tx *bbolt.Tx) error {
	sealed := tx.Bucket(bucketMeta).Get([]byte("schema"))
	if sealed == nil {
		return nil
	}
	b, err := s.box.Open([]byte("meta|schema"), sealed)
	if err != nil {
		return fmt.Errorf("schema: %w: it is damaged, or was sealed under other keys than those beside the store", err)
	}
	schema, err := data.ParseSchema(b)
	if err != nil {
		return err
	}
	s.schema.Store(schema)
	return nil
}

// Close releases the file. It leaves a broken store open: closing would wait forever for the locks
// that bbolt still holds.
func (s *Store) Close() error {
	if s.broken.Load() {
		return nil
	}
	return s.db.Load().Close()
}

// Schema returns the store's schema, nil before SetSchema. Callers must not change it.
func (s *Store) Schema() *data.Schema { return s.schema.Load() }

// SetSchema sets the schema of the store's rows. A store with rows accepts only the same schema or
// one that has grown from it. Known categories then keep their numbers.
func (s *Store) SetSchema(schema *data.Schema) error {
	if err := schema.Validate(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.Schema()
	if len(s.stored) > 0 || s.underway > 0 {
		if !schema.Covers(held) {
			return fmt.Errorf("store %s holds rows of schema %s, which differs from schema %s: %s; use the former, another directory, or delete all imports first",
				s.path, held.Name, schema.Name, SchemaDifference(schema, held, "store"))
		}
		schema = schema.After(held)
	}
	encoded := schema.Encode()
	own, err := data.ParseSchema(encoded) // a copy that the caller cannot change
	if err != nil {
		return err
	}
	if held != nil && held.Digest() == own.Digest() {
		return nil
	}
	if s.underway > 0 {
		return fmt.Errorf("an import into %s is under way with the old schema; set the new one when it has finished", s.path)
	}
	err = s.update(func(tx *bbolt.Tx) error { return s.putSchema(tx, encoded) })
	if err != nil {
		return fmt.Errorf("set schema of %s: %w", s.path, err)
	}
	s.schema.Store(own)
	s.noteChange()
	return nil
}

// Revision counts the changes of rows and schema since the store was opened.
func (s *Store) Revision() uint64 { return s.revision.Load() }

// Changes returns a channel that receives a value after rows or schema changed. Only one goroutine
// may receive.
func (s *Store) Changes() <-chan struct{} { return s.changed }

// noteChange counts a change and signals it to the reader of Changes.
func (s *Store) noteChange() {
	s.revision.Add(1)
	select {
	case s.changed <- struct{}{}:
	default: // an earlier signal is still unread
	}
}

func (s *Store) putSchema(tx *bbolt.Tx, encoded []byte) error {
	return tx.Bucket(bucketMeta).Put([]byte("schema"), s.box.Seal([]byte("meta|schema"), encoded))
}
