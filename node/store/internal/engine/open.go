package engine

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/platform/diskspace"
	"choir.example/internal/platform/lockdir"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/shred"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// Config configures a DB. Only Key is required.
type Config struct {
	Key *seal.Box
	Log *slog.Logger
	Now func() time.Time // clock for the arrival times of rows; default time.Now
	// Changes is the channel that DB.Changes returns. Its capacity must be 1. Several tables may
	// share one channel.
	Changes chan struct{}
	// BeforeWrite is a test hook that is called before each durable write. If it returns an error,
	// the write fails.
	BeforeWrite func() error
}

// Open opens the table in dir, creating it if necessary. It rejects a damaged file, migrates an
// older file format, replays the journal and completes interrupted operations.
func Open(dir string, cfg Config) (*DB, error) {
	db := newDB(filepath.Join(dir, FileName), cfg)
	if err := db.start(); err != nil {
		return nil, err
	}
	return db, nil
}

func newDB(path string, cfg Config) *DB {
	db := &DB{path: path, box: cfg.Key, now: cfg.Now, beforeWrite: cfg.BeforeWrite,
		log:     cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)),
		changed: cmp.Or(cfg.Changes, make(chan struct{}, 1)),
		maxSize: maxStoreSize(), edits: make(chan struct{}, 1), snapshots: map[*Snapshot]struct{}{},
		unsaved: map[uint64][]byte{}, epoch: newEpoch(), syncJournal: syncData,
		queue: commitQueue{syncing: make(chan struct{}, 1), joined: make(chan struct{}, 1)}}
	if db.now == nil {
		db.now = time.Now
	}
	if db.beforeWrite == nil {
		db.beforeWrite = func() error { return nil }
	}
	return db
}

// start verifies and opens the database files, and loads their state.
func (db *DB) start() error {
	_, missing := os.Lstat(db.path)
	err := db.verify()
	if err == nil {
		err = db.open(false)
	}
	if err != nil {
		return OpenError(db.path, err)
	}
	err = db.prepare(errors.Is(missing, fs.ErrNotExist))
	if err == nil && !osfile.CanReplaceMapped {
		err = db.shrinkClosed()
	}
	if err != nil {
		return errors.Join(OpenError(db.path, err), db.Close())
	}
	return nil
}

// OpenError wraps an error from opening the store at path, adding a hint if the cause is known.
func OpenError(path string, err error) error {
	switch {
	case errors.Is(err, ErrLocked):
		return usererr.WithKind(fmt.Errorf("open store %s: another process is using this directory; "+
			"stop that process, or use a different directory", path),
			errors.Join(ErrLocked, lockdir.ErrLocked))
	case isTooLarge(err):
		return fmt.Errorf("open store %s: %w; %s", path, DiskError(err), tooLargeHint)
	}
	return fmt.Errorf("open store %s: %w", path, withRepairHint(DiskError(err)))
}

// verify checks the pages of the store's file, if it exists. It holds the file lock so that other
// processes cannot write during the check.
func (db *DB) verify() error {
	info, err := os.Stat(db.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	switch {
	case !info.Mode().IsRegular():
		return errors.New("not a regular file")
	case info.Size() == 0:
		return damagef("its size is 0 bytes")
	// bbolt stores the file size in an int, so it cannot open a larger file.
	case info.Size() > math.MaxInt:
		return fmt.Errorf("%w: the file size is %d MiB", ErrTooLarge, info.Size()>>20)
	}
	file, err := db.openFile(true)
	if err != nil {
		if isSystemError(err) {
			return err
		}
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	err = checkPages(db.path)
	// Unlock the file explicitly, because bbolt closes a read-only file without unlocking it.
	lockdir.Release(file)
	return errors.Join(err, db.bolt.Load().Close())
}

func (db *DB) open(readOnly bool) error {
	_, err := db.openFile(readOnly)
	return err
}

func (db *DB) openFile(readOnly bool) (file *os.File, err error) {
	err = db.catchDamage(func() error {
		bolt, err := bbolt.Open(db.path, 0o600,
			&bbolt.Options{Timeout: time.Second, ReadOnly: readOnly,
				OpenFile: func(name string, flag int, _ os.FileMode) (_ *os.File, err error) {
					file, err = osfile.OpenFile(name, flag)
					return file, err
				}})
		if err != nil {
			return err
		}
		// Another process may have replaced the file while we waited for the lock.
		if !isAt(file, db.path) {
			return errors.Join(ErrLocked, bolt.Close())
		}
		db.bolt.Store(bolt)
		return nil
	})
	return file, err
}

// isAt reports whether path still refers to the open file f.
func isAt(f *os.File, path string) bool {
	opened, err := f.Stat()
	if err != nil {
		return false
	}
	found, err := os.Stat(path)
	return err == nil && os.SameFile(opened, found)
}

// prepare initialises a new store or loads an existing one. It then completes any interrupted
// operations, such as a migration or the destruction of a key. It tolerates a full disk, unless the
// store still has to be created or migrated.
func (db *DB) prepare(fresh bool) error {
	var missing error
	db.keys, missing = openKeyFile(filepath.Join(filepath.Dir(db.path), KeysFileName), db.box)
	if missing != nil && !errors.Is(missing, fs.ErrNotExist) {
		return missing
	}
	db.keys.beforeWrite = db.beforeWrite
	err := errors.Join(RemoveIfExists(db.newPath()), RemoveIfExists(db.path+rebuiltSuffix),
		shred.File(db.keys.newPath()))
	if err != nil && !diskspace.IsFull(err) {
		return err
	}
	// A missing key file may mean that the creation of the store was interrupted. Treat a store
	// without a key file as new, so that missing bbolt buckets are not an error.
	if err := db.upgradeLayout(fresh || missing != nil, missing); err != nil {
		return err
	}
	if err := db.view(func(btx *bbolt.Tx) error { return db.loadState(btx, missing) }); err != nil {
		return err
	}
	if err := db.replayJournal(); err != nil {
		// Clear the state so that Close does not remove the journal, whose changes have not been
		// applied.
		db.state.Store(nil)
		return err
	}
	if err := (migration{db}).run(); err != nil {
		return err
	}
	for _, finish := range []func() error{db.finishDestruction,
		db.endJournal, db.repairFeedbackIndex,
		func() error { return db.collect(0) }} {
		if err := finish(); err != nil && !diskspace.IsFull(err) {
			return err
		}
	}
	return nil
}

// upgradeLayout creates the bbolt buckets of the current file format. It does so for a new store,
// and for a store in the previous format (version 2). It returns an error if required buckets are
// absent or the format is not supported.
//
// `missing` is nil if the key file exists. Otherwise it is the error from opening that file.
func (db *DB) upgradeLayout(fresh bool, missing error) error {
	found := ""
	err := db.view(func(btx *bbolt.Tx) error {
		meta := btx.Bucket(bucketMeta)
		if meta == nil {
			return onlyIf(!fresh, damagef("the %q section is missing", bucketMeta))
		}
		found = string(meta.Get(metaLayout))
		if btx.Bucket(bucketDirectory) != nil && (!isLayout(found) || isFlippedLayout(found)) {
			return damagef("the format version is %q; expected %q", found, layout)
		}
		switch found {
		case layout, journalLayout:
			found = layout
			return checkBuckets(btx, buckets)
		case oldLayout:
			return migration{db}.checkOld(btx, missing)
		case "", "1":
			return fmt.Errorf("the format version is %q; expected %q: the file was written by an "+
				"incompatible version of choir; remove it and import the data again", found, layout)
		}
		return fmt.Errorf("the format version is %q; expected %q: %s", found, layout, newerVersionHint)
	})
	if err != nil || found == layout {
		return err
	}
	key := keyName{hex.EncodeToString(db.box.NewKey()[:8]), 1}
	// When migrating, write the key file before the buckets. Its new version number stops older
	// versions of choir from opening the store.
	if found == oldLayout {
		if err := db.keys.add(key); err != nil {
			return migrationError(err)
		}
		return migrationError(db.makeBuckets(key))
	}
	// For a new store, create the buckets first; loadState writes the key file afterwards. In the
	// opposite order, a crash could leave a key file without buckets, which Open would report as
	// damage.
	return db.makeBuckets(key)
}

// isLayout reports whether text has the form of a file format version, such as "3" or "3+journal".
func isLayout(text string) bool {
	number, _, _ := strings.Cut(text, "+")
	_, err := strconv.Atoi(number)
	return err == nil
}

// isFlippedLayout reports whether text looks like a damaged copy of the current format version.
// That is the case if it differs in exactly one bit from the constant `layout` or `journalLayout`.
func isFlippedLayout(text string) bool {
	b := []byte(text)
	return flipBack(b, func() bool { return string(b) == layout || string(b) == journalLayout })
}

func checkBuckets(btx *bbolt.Tx, names [][]byte) error {
	for _, name := range names {
		if btx.Bucket(name) == nil {
			return damagef("the %q section is missing", name)
		}
	}
	return nil
}

// makeBuckets creates the buckets and the root record of an empty store.
func (db *DB) makeBuckets(key keyName) error {
	return db.update(func(btx *bbolt.Tx) error {
		for _, name := range buckets {
			if _, err := btx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		meta := btx.Bucket(bucketMeta)
		return errors.Join(meta.Put(metaLayout, []byte(layout)),
			meta.Put(metaRoot, db.sealRoot(root{key: key})))
	})
}

// loadState loads the initial state from the database file. If the key file does not exist,
// `missing` is the error from opening it; otherwise it is nil.
func (db *DB) loadState(btx *bbolt.Tx, missing error) (err error) {
	st := &State{}
	if st.root, err = db.loadRoot(btx); err != nil {
		return err
	}
	if db.keys.keys[st.key.String()] == nil {
		switch {
		case db.keys.hasLater(st.key):
			return errors.New(
				"the file is an outdated copy: it still contains rows that were deleted; " +
					olderCopyHint)
		case st.sum != 0 || btx.Bucket(oldImports) != nil || db.loadSchema(btx, st) != nil:
			return usererr.WithKind(cmp.Or(missing, fmt.Errorf("%s does not contain the key for this "+
				"store; put back the matching key file", KeysFileName)), ErrDamaged)
		}
		if err := db.keys.add(st.key); err != nil {
			return err
		}
	}
	if err := db.loadSchema(btx, st); err != nil {
		return err
	}
	db.lastBlob.Store(st.lastBlob)
	db.lastPlace.Store(st.lastPlace)
	if err := db.loadDirectory(btx, st); err != nil {
		return err
	}
	db.state.Store(st)
	return errors.Join(db.checkBlobs(btx, st), db.loadHintDrift(btx, st))
}

// RemoveSideFiles shreds the key file of the closed table in dir, and removes its journal and
// temporary files. The caller must remove the main file, FileName.
func RemoveSideFiles(dir string) error {
	path, keys := filepath.Join(dir, FileName), filepath.Join(dir, KeysFileName)
	return errors.Join(shred.Sweep(keys), shred.File(keys), shred.File(keys+".new"),
		RemoveIfExists(path+".new"), RemoveIfExists(path+journalSuffix),
		RemoveIfExists(path+rebuiltSuffix))
}

// RemoveIfExists is like os.Remove but returns nil if the file does not exist.
func RemoveIfExists(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
