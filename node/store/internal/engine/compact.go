package engine

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"choir.example/internal/platform/diskspace"
	"choir.example/internal/platform/osfile"

	"go.etcd.io/bbolt"
)

// shrink compacts the file if enough of it is unused, by copying the live data to a new file that
// replaces it. bbolt never shrinks a file, so an import of several gigabytes that fails at its last
// row would otherwise occupy that space permanently. Readers continue during the copy; the caller
// and writers wait. If there is not enough disk space for the copy, the unused space stays in the
// file for later rows.
func (db *DB) shrink() error {
	if !osfile.CanReplaceMapped {
		// Windows cannot replace a memory-mapped file. On Windows, shrinkClosed compacts the file
		// when the store is opened.
		return nil
	}
	var old *bbolt.DB
	err := db.exclusively(func() (err error) {
		old, err = db.replaceByCompacted()
		return err
	})
	switch {
	case diskspace.IsFull(err) || isTooLarge(err):
		return nil
	case err != nil:
		return fmt.Errorf("compact %s: %w", db.path, err)
	case old == nil:
		return nil
	}
	return old.Close() // This blocks until all readers of the old file have finished.
}

// shrinkClosed is the variant of shrink for Windows, which cannot replace a memory-mapped file. It
// closes the file briefly, so it runs only while the store is being opened and has no readers. If
// the copy cannot be created or renamed, the old file stays in use.
func (db *DB) shrinkClosed() error {
	old := db.bolt.Load()
	if db.damage.writable() != nil {
		return nil
	}
	if worth, err := db.worthShrinking(old); err != nil || !worth {
		return nil
	}
	next, err := db.compact(old)
	if err != nil {
		return nil
	}
	if errors.Join(next.Close(), old.Close()) != nil ||
		osfile.Rename(db.newPath(), db.path) != nil {
		_ = os.Remove(db.newPath())
	}
	return db.open(false)
}

// The file is compacted only if its unused space reaches both of these limits. Compaction copies
// all live data, so it is worthwhile only if it reclaims a substantial fraction of the file.
const (
	shrinkBytes = 8 << 20
	shrinkPart  = 4 // at least 1/4 of the file must be unused
)

// replaceByCompacted replaces the file with a compacted copy if that is worthwhile. It returns the
// old database, which the caller must close, or nil if the file was not replaced.
func (db *DB) replaceByCompacted() (*bbolt.DB, error) {
	if db.damage.writable() != nil {
		return nil, nil
	}
	old := db.bolt.Load()
	if worth, err := db.worthShrinking(old); err != nil || !worth {
		return nil, err
	}
	next, err := db.compact(old)
	if err != nil {
		return nil, err
	}
	if err := osfile.Rename(db.newPath(), db.path); err != nil {
		return nil, errors.Join(err, next.Close(), os.Remove(db.newPath()))
	}
	db.bolt.Store(next)
	if err := osfile.SyncDir(filepath.Dir(db.path)); err != nil {
		// The rename may not be durable. A power failure could undo it and lose all later writes,
		// so stop using the database.
		db.broken.Store(true)
		return nil, errors.Join(err, old.Close())
	}
	return old, nil
}

// worthShrinking reports whether enough of the file is unused to justify compaction. There must be
// no concurrent writes. It returns a disk-full error if there is not enough space for the copy.
func (db *DB) worthShrinking(bolt *bbolt.DB) (bool, error) {
	// bbolt updates its count of free pages when a write transaction ends, so start one and roll it
	// back.
	btx, err := bolt.Begin(true)
	if err != nil {
		return false, err
	}
	size := btx.Size()
	if err := btx.Rollback(); err != nil {
		return false, err
	}
	stats := bolt.Stats()
	free := int64(stats.FreePageN+stats.PendingPageN) * int64(bolt.Info().PageSize)
	if free < shrinkBytes || free < size/shrinkPart {
		return false, nil
	}
	// The copy needs (size - free) bytes. Pass half of that, because CheckSpace doubles its
	// argument.
	return true, db.CheckSpace(int(size-free) / 2)
}

// newPath returns the temporary path of the compacted copy of the file. If a crash leaves a file at
// this path, Open removes it.
func (db *DB) newPath() string { return db.path + ".new" }

// compact copies the data of the old database to a new file and syncs that file.
func (db *DB) compact(old *bbolt.DB) (*bbolt.DB, error) {
	if err := RemoveIfExists(db.newPath()); err != nil {
		return nil, err
	}
	next, err := bbolt.Open(db.newPath(), 0o600, &bbolt.Options{Timeout: time.Second, NoSync: true})
	if err != nil {
		return nil, err
	}
	err = copyStore(next, old)
	if err == nil {
		err = errors.Join(next.Sync(), db.beforeWrite())
	}
	if err != nil {
		return nil, errors.Join(DiskError(err), next.Close(), os.Remove(db.newPath()))
	}
	next.NoSync = false
	return next, nil
}

// copyStore copies all buckets from the `old` database to the `next` one, using several write
// transactions.
func copyStore(next, old *bbolt.DB) error {
	return old.View(func(from *bbolt.Tx) (err error) {
		c := &copier{from: from, bolt: next}
		if c.btx, err = next.Begin(true); err != nil {
			return err
		}
		err = from.ForEach(func(name []byte,
			b *bbolt.Bucket) error {
			return c.bucket([][]byte{name}, b)
		})
		if err != nil {
			return errors.Join(err, c.btx.Rollback())
		}
		return c.btx.Commit()
	})
}

type copier struct {
	from  *bbolt.Tx
	bolt  *bbolt.DB
	btx   *bbolt.Tx
	bytes int // bytes written in the current bbolt transaction
}

// bucket copies a bucket recursively.
func (c *copier) bucket(path [][]byte, from *bbolt.Bucket) error {
	if _, err := c.at(path); err != nil {
		return err
	}
	return from.ForEach(func(k, v []byte) error {
		if v == nil {
			return c.bucket(append(slices.Clip(path), k), from.Bucket(k))
		}
		to, err := c.at(path)
		if err == nil {
			err = to.Put(k, v)
		}
		if c.bytes += len(k) + len(v); err != nil || c.bytes < FlushBytes {
			return err
		}
		return c.next()
	})
}

// at returns the bucket at path in the new file, creating it if necessary.
func (c *copier) at(path [][]byte) (b *bbolt.Bucket, err error) {
	b, err = c.btx.CreateBucketIfNotExists(path[0])
	for _, name := range path[1:] {
		if err == nil {
			b, err = b.CreateBucketIfNotExists(name)
		}
	}
	if err == nil {
		// Keys are copied in sorted order, so bbolt can fill its pages almost completely.
		b.FillPercent = 0.95
	}
	return b, err
}

// next commits the current bbolt transaction and starts a new one.
func (c *copier) next() error {
	releaseMapping(c.from)
	if err := c.btx.Commit(); err != nil {
		return err
	}
	c.bytes = 0
	btx, err := c.bolt.Begin(true)
	if err == nil {
		c.btx = btx
	}
	return err
}
