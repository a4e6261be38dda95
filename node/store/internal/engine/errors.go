package engine

import (
	"errors"
	"fmt"

	"choir.example/internal/platform/diskspace"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"

	berrors "go.etcd.io/bbolt/errors"
)

// Errors that callers check for.
var (
	ErrDiskFull  = errors.New("the disk is full; free some disk space and try again")
	ErrNoSchema  = errors.New("the store has no schema yet")
	ErrHoldsRows = errors.New("the table already has rows; restore into an empty store")
	// ErrNotStored indicates that a transaction could not be written to disk.
	ErrNotStored = errors.New("the store could not be written")
	// ErrDamaged matches every error that is caused by a damaged file.
	ErrDamaged = errors.New("the file is damaged")
	// ErrLocked is returned if another process has the file open.
	ErrLocked = berrors.ErrTimeout
)

func damagef(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

// blockError reports that the rows of one block cannot be read.
type blockError struct {
	id           string // id of the block's import
	first, count int
	err          error
}

func (e *blockError) Error() string {
	if e.count == 1 {
		return fmt.Sprintf("row %d of import %s: %v; %s", e.first, e.id, e.err, RepairHint)
	}
	return fmt.Sprintf("rows %d to %d of import %s: %v; %s", e.first, e.first+e.count-1, e.id,
		e.err, RepairHint)
}
func (e *blockError) Unwrap() error { return e.err }

// IsBlockError reports whether err was caused by a single damaged block, in which case other blocks
// can still be read.
func IsBlockError(err error) bool { return errors.As(err, new(*blockError)) }

// Hints appended to errors about a damaged store, an outdated copy of a store, and a store written
// by a newer version of choir.
const (
	RepairHint       = "run choir data repair to recover the undamaged rows"
	olderCopyHint    = "remove the file, then restore a backup or import the data again"
	newerVersionHint = "the file was written by a newer version of choir; use that version, or " +
		"restore a backup created by this version"
)

// errRepairAdvised marks an error to which AdviseRepair has already appended RepairHint.
var errRepairAdvised = errors.New("a repair was advised")

// AdviseRepair appends RepairHint to err, unless err already includes it.
func AdviseRepair(err error) error {
	if errors.Is(err, errRepairAdvised) || IsBlockError(err) {
		return err
	}
	return usererr.WithKind(fmt.Errorf("%w; %s", err, RepairHint), errRepairAdvised)
}

// withRepairHint applies AdviseRepair if err matches ErrDamaged, and otherwise returns err
// unchanged.
func withRepairHint(err error) error {
	if errors.Is(err, ErrDamaged) {
		return AdviseRepair(err)
	}
	return err
}

// DiskError classifies a system error. It wraps the error in ErrDiskFull if the disk is full, and
// in ErrTooLarge if the file is too large to map into memory. It returns other errors unchanged.
func DiskError(err error) error {
	if isTooLarge(err) && !errors.Is(err, ErrTooLarge) {
		return fmt.Errorf("%w: %w", ErrTooLarge, err)
	}
	if diskspace.IsFull(err) {
		return fmt.Errorf("%w: %w", ErrDiskFull, err)
	}
	return err
}

func isCorrupt(err error) bool { return errors.Is(err, seal.ErrSealed) }

// onlyIf returns err if yes is true, and nil otherwise.
func onlyIf(yes bool, err error) error {
	if yes {
		return err
	}
	return nil
}
