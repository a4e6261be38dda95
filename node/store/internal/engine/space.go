package engine

import (
	"errors"
	"fmt"
	"math"
	"math/bits"
	"path/filepath"
	"strings"
	"syscall"

	"choir.example/internal/platform/diskspace"
	"choir.example/internal/usererr"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

// Ready returns an error if the store is broken or the disk is full.
func (db *DB) Ready() error {
	if db.broken.Load() {
		return errors.New("the store is damaged; " + RepairHint)
	}
	return db.CheckSpace(0)
}

// CheckSpace refuses a write that would use some of the reserved space. The error matches
// ErrDiskFull and syscall.ENOSPC, as if it came from the disk.
func (db *DB) CheckSpace(bytes int) error {
	// bbolt writes new pages beside the old ones
	if err := diskspace.Check(filepath.Dir(db.path), 2*uint64(bytes)); err != nil {
		return usererr.WithKind(err, ErrDiskFull)
	}
	return nil
}

// ErrTooLarge says that this machine cannot map the store into memory. That is no damage.
var ErrTooLarge = errors.New("the store is too large for this machine")

// tooLargeHint tells the owner of such a store what to do.
const tooLargeHint = "keep the file; use a 64-bit choir without a limit on virtual memory, " +
	"or delete imports with one until the store is below 1 GiB"

// maxStoreSize returns the size in bytes up to which a store takes rows. bbolt maps the file in one
// piece, whose size doubles, and 32 bits rarely have a free piece of 2 GiB. The rest of the first
// GiB is for deleting.
func maxStoreSize() int64 {
	if bits.UintSize == 32 {
		return 960 << 20
	}
	return math.MaxInt64
}

// checkGrowth refuses rows of so many bytes if the store would pass its largest size.
func (db *DB) checkGrowth(btx *bbolt.Tx, bytes int) error {
	if btx.Size()-int64(btx.DB().Stats().FreeAlloc)+int64(bytes) > db.maxSize {
		return fmt.Errorf("with these rows %w: a 32-bit program holds %d MiB", ErrTooLarge,
			db.maxSize>>20)
	}
	return nil
}

// isTooLarge reports whether the file could not be mapped. bbolt has only texts for some cases.
func isTooLarge(err error) bool {
	return err != nil && (errors.Is(err, ErrTooLarge) || errors.Is(err, syscall.ENOMEM) ||
		strings.Contains(err.Error(), "mmap too large") ||
		strings.Contains(err.Error(), "mmap allocate error"))
}

// isSystemError reports whether an error of bbolt.Open comes from the machine, not from the file's
// bytes.
func isSystemError(err error) bool {
	return errors.As(err, new(syscall.Errno)) || errors.Is(err, berrors.ErrTimeout) ||
		isTooLarge(err)
}
