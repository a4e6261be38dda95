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

// Ready returns an error if the store has had a fatal error (see Broken) or the disk is full.
func (db *DB) Ready() error {
	if db.broken.Load() {
		return errors.New("the store is damaged; " + RepairHint)
	}
	return db.CheckSpace(0)
}

// CheckSpace returns an error if writing the given number of bytes would leave too little free disk
// space (see diskspace.Check). The error matches ErrDiskFull and syscall.ENOSPC, like a real
// disk-full error.
func (db *DB) CheckSpace(bytes int) error {
	// bbolt is copy-on-write, so allow for twice the size.
	if err := diskspace.Check(filepath.Dir(db.path), 2*uint64(bytes)); err != nil {
		return usererr.WithKind(err, ErrDiskFull)
	}
	return nil
}

// ErrTooLarge is returned if this machine cannot map the store into memory. It does not mean that
// the file is damaged.
var ErrTooLarge = errors.New("the store is too large for this machine")

// tooLargeHint is the advice that is appended to ErrTooLarge when a store cannot be opened.
const tooLargeHint = "keep the file, and open it with a 64-bit build of choir that has no " +
	"virtual memory limit; to use the store on this machine again, delete imports with the 64-bit " +
	"build until the store is below 1 GiB"

// maxStoreSize returns the size in bytes above which a store rejects new rows. Only 32-bit builds
// have a limit. bbolt maps the file as one contiguous region, which it doubles as the file grows,
// and a 32-bit address space rarely has 2 GiB free. The file must therefore stay within 1 GiB, and
// the limit is a little lower to leave space for deletions.
func maxStoreSize() int64 {
	if bits.UintSize == 32 {
		return 960 << 20
	}
	return math.MaxInt64
}

// checkGrowth returns ErrTooLarge if adding the given number of bytes would exceed the store's
// maximum size.
func (db *DB) checkGrowth(btx *bbolt.Tx, bytes int) error {
	if btx.Size()-int64(btx.DB().Stats().FreeAlloc)+int64(bytes) > db.maxSize {
		return fmt.Errorf("cannot add these rows: %w: a 32-bit build of choir can store at most %d MiB",
			ErrTooLarge,
			db.maxSize>>20)
	}
	return nil
}

// isTooLarge reports whether err means that the file could not be mapped into memory. Some of these
// bbolt errors can be recognised only by their text.
func isTooLarge(err error) bool {
	return err != nil && (errors.Is(err, ErrTooLarge) || errors.Is(err, syscall.ENOMEM) ||
		strings.Contains(err.Error(), "mmap too large") ||
		strings.Contains(err.Error(), "mmap allocate error"))
}

// isSystemError reports whether an error from bbolt.Open was caused by the system rather than by
// the file's contents.
func isSystemError(err error) bool {
	return errors.As(err, new(syscall.Errno)) || errors.Is(err, berrors.ErrTimeout) ||
		isTooLarge(err)
}
