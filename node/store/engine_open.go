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
	"strconv"
	"strings"
	"time"

	"choir.example/internal/platform/lockdir"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/shred"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

func openStore(path string, box *seal.Box, log *slog.Logger) (*Store, error) {
	s := newStore(path, box, log)
	if err := s.forgetting.load(); err != nil {
		return nil, err
	}
	if err := s.start(); err != nil {
		return nil, err
	}
	return s, nil
}

func newStore(path string, box *seal.Box, log *slog.Logger) *Store {
	return &Store{path: path, box: box, now: time.Now, changed: make(chan struct{}, 1),
		log: cmp.Or(log, slog.New(slog.DiscardHandler)), beforeWrite: func() error { return nil },
		largest: largestStore(), edits: make(chan struct{}, 1), snapshots: map[*Snapshot]struct{}{},
		unsaved: map[uint64][]byte{}, era: newEra(), forgetting: newForgetting(filepath.Dir(path), box)}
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
	err = s.prepare(errors.Is(missing, fs.ErrNotExist))
	if err == nil && !osfile.ReplacesMapped {
		err = s.shrinkClosed()
	}
	if err != nil {
		return errors.Join(openError(s.path, err), s.Close())
	}
	return nil
}

func openError(path string, err error) error {
	switch {
	case errors.Is(err, berrors.ErrTimeout):
		return usererr.WithKind(fmt.Errorf("open store %s: another process uses this directory; "+
			"stop that process, or use another directory", path), berrors.ErrTimeout)
	case isTooLarge(err):
		return fmt.Errorf("open store %s: %w; %s", path, diskError(err), tooLargeCure)
	}
	return fmt.Errorf("open store %s: %w", path, withCure(diskError(err)))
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
	file, err := s.openFile(true)
	if err != nil {
		if isOutside(err) {
			return err
		}
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	err = checkPages(s.path)
	lockdir.Release(file) // bbolt only closes a file that it has opened for reading
	return errors.Join(err, s.db.Load().Close())
}

func (s *Store) open(readOnly bool) error {
	_, err := s.openFile(readOnly)
	return err
}

func (s *Store) openFile(readOnly bool) (file *os.File, err error) {
	err = s.catchDamage(func() error {
		db, err := bbolt.Open(s.path, 0o600, &bbolt.Options{Timeout: time.Second, ReadOnly: readOnly,
			OpenFile: func(name string, flag int, _ os.FileMode) (_ *os.File, err error) {
				file, err = osfile.OpenFile(name, flag)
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
func (s *Store) prepare(fresh bool) error {
	var missing error
	s.keys, missing = openKeyFile(filepath.Join(filepath.Dir(s.path), KeysFileName), s.box)
	if missing != nil && !errors.Is(missing, fs.ErrNotExist) {
		return missing
	}
	s.keys.beforeWrite = s.beforeWrite
	err := errors.Join(removeIfThere(s.newPath()), removeIfThere(s.path+rebuiltSuffix),
		shred.File(s.keys.newPath()))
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
	if err := s.replayJournal(); err != nil {
		s.state.Store(nil) // Close must not end the journal
		return err
	}
	if err := s.migrate(); err != nil {
		return err
	}
	for _, finish := range []func() error{s.finishDestruction,
		func() error { return s.endJournal(context.Background()) }, s.mendAnswers,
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
		found = string(meta.Get(metaLayout))
		if tx.Bucket(bucketDirectory) != nil && (!isLayout(found) || isFlippedLayout(found)) {
			return damagef("its layout is %q, want %q", found, layout)
		}
		switch found {
		case layout, journalLayout:
			found = layout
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
			return errors.New("rows were deleted, but this file still has them: it is an older copy; " +
				olderCopyCure)
		case st.sum != 0 || tx.Bucket(oldImports) != nil:
			return usererr.WithKind(cmp.Or(missing, fmt.Errorf("%s lacks its key: put back the file that "+
				"belongs to it", KeysFileName)), errDamaged)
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
