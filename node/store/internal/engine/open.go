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
	Key     *seal.Box
	Log     *slog.Logger
	Now     func() time.Time // the arrival time of rows; default: time.Now
	Changes chan struct{}    // for DB.Changes, with a buffer of one; tables may share it
	// BeforeWrite is called before each durable write, and can make it fail. It is for tests.
	BeforeWrite func() error
}

// Open opens the table in a directory, or creates one. It refuses a damaged file, migrates an older
// layout, replays the journal and finishes interrupted work.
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
		unsaved: map[uint64][]byte{}, epoch: newEpoch()}
	if db.now == nil {
		db.now = time.Now
	}
	if db.beforeWrite == nil {
		db.beforeWrite = func() error { return nil }
	}
	return db
}

// start opens the files.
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

// OpenError explains why the file at a path could not be opened.
func OpenError(path string, err error) error {
	switch {
	case errors.Is(err, ErrLocked):
		return usererr.WithKind(fmt.Errorf("open store %s: another process uses this directory; "+
			"stop that process, or use another directory", path), ErrLocked)
	case isTooLarge(err):
		return fmt.Errorf("open store %s: %w; %s", path, DiskError(err), tooLargeHint)
	}
	return fmt.Errorf("open store %s: %w", path, withRepairHint(DiskError(err)))
}

// verify checks the pages of an existing store. The lock keeps other processes from writing
// meanwhile.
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
		return errors.New("it is not a file")
	case info.Size() == 0:
		return damagef("it is empty")
	case info.Size() > math.MaxInt: // bbolt keeps the size in an int
		return fmt.Errorf("%w: it has %d MiB", ErrTooLarge, info.Size()>>20)
	}
	file, err := db.openFile(true)
	if err != nil {
		if isSystemError(err) {
			return err
		}
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	err = checkPages(db.path)
	lockdir.Release(file) // bbolt only closes a file that it has opened for reading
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
		// another process replaced the file while this one waited for the lock
		if !isAt(file, db.path) {
			return errors.Join(ErrLocked, bolt.Close())
		}
		db.bolt.Store(bolt)
		return nil
	})
	return file, err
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

// prepare completes a new store, loads the directory, and finishes interrupted work. A store of
// this layout opens even if the disk is too full for that.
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
	// Without the keys, making the store may have been interrupted.
	if err := db.upgradeLayout(fresh || missing != nil, missing); err != nil {
		return err
	}
	if err := db.view(func(btx *bbolt.Tx) error { return db.loadState(btx, missing) }); err != nil {
		return err
	}
	if err := db.replayJournal(); err != nil {
		db.state.Store(nil) // Close must not end the journal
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

// upgradeLayout makes the buckets of this layout in a new store and in one of layout 2. It refuses
// a store with missing buckets or of another version. missing is the error of a missing file of
// keys.
func (db *DB) upgradeLayout(fresh bool, missing error) error {
	found := ""
	err := db.view(func(btx *bbolt.Tx) error {
		meta := btx.Bucket(bucketMeta)
		if meta == nil {
			return onlyIf(!fresh, damagef("its part %q is missing", bucketMeta))
		}
		found = string(meta.Get(metaLayout))
		if btx.Bucket(bucketDirectory) != nil && (!isLayout(found) || isFlippedLayout(found)) {
			return damagef("its layout is %q, want %q", found, layout)
		}
		switch found {
		case layout, journalLayout:
			found = layout
			return checkBuckets(btx, buckets)
		case oldLayout:
			return migration{db}.checkOld(btx, missing)
		case "", "1":
			return fmt.Errorf("its layout is %q, want %q: another version of choir made it; "+
				"remove it and import the data again", found, layout)
		}
		return fmt.Errorf("its layout is %q, want %q: %s", found, layout, newerVersionHint)
	})
	if err != nil || found == layout {
		return err
	}
	key := keyName{hex.EncodeToString(db.box.NewKey()[:8]), 1}
	if found == oldLayout { // the keys come first: from then on older programs refuse the store
		if err := db.keys.add(key); err != nil {
			return migrationError(err)
		}
		return migrationError(db.makeBuckets(key))
	}
	return db.makeBuckets(key) // its keys follow, because keys without buckets mean damage
}

// isLayout reports whether a text can name the layout of some version.
func isLayout(text string) bool {
	number, _, _ := strings.Cut(text, "+")
	_, err := strconv.Atoi(number)
	return err == nil
}

// isFlippedLayout reports whether a text is one of this version's layouts with a flipped bit.
func isFlippedLayout(text string) bool {
	b := []byte(text)
	return flipBack(b, func() bool { return string(b) == layout || string(b) == journalLayout })
}

func checkBuckets(btx *bbolt.Tx, names [][]byte) error {
	for _, name := range names {
		if btx.Bucket(name) == nil {
			return damagef("its part %q is missing", name)
		}
	}
	return nil
}

// makeBuckets makes an empty directory.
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

// loadState reads the first state. missing is the error of a missing file of keys.
func (db *DB) loadState(btx *bbolt.Tx, missing error) (err error) {
	st := &State{}
	if err := db.loadSchema(btx, st); err != nil {
		return err
	}
	if st.root, err = db.loadRoot(btx); err != nil {
		return err
	}
	if db.keys.keys[st.key.String()] == nil {
		switch {
		case db.keys.hasLater(st.key):
			return errors.New(
				"rows were deleted, but this file still has them: it is an older copy; " +
					olderCopyHint)
		case st.sum != 0 || btx.Bucket(oldImports) != nil:
			return usererr.WithKind(cmp.Or(missing, fmt.Errorf("%s lacks its key: put back the "+
				"file that belongs to it", KeysFileName)), ErrDamaged)
		}
		if err := db.keys.add(st.key); err != nil {
			return err
		}
	}
	db.lastBlob.Store(st.lastBlob)
	db.lastPlace.Store(st.lastPlace)
	if err := db.loadDirectory(btx, st); err != nil {
		return err
	}
	db.state.Store(st)
	return errors.Join(db.checkBlobs(btx, st), db.loadHintDrift(btx, st))
}

// RemoveSideFiles overwrites the keys of the closed table in a directory, and removes its journal
// and temporary files. The caller removes FileName.
func RemoveSideFiles(dir string) error {
	path, keys := filepath.Join(dir, FileName), filepath.Join(dir, KeysFileName)
	return errors.Join(shred.Sweep(keys), shred.File(keys), shred.File(keys+".new"),
		RemoveIfExists(path+".new"), RemoveIfExists(path+journalSuffix),
		RemoveIfExists(path+rebuiltSuffix))
}

// RemoveIfExists is os.Remove, but a missing file is no error.
func RemoveIfExists(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
