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
	ErrDiskFull  = errors.New("the disk is full; make room and try again")
	ErrNoSchema  = errors.New("the store has no schema yet")
	ErrHoldsRows = errors.New("it holds rows; restore into an empty store")
	// ErrNotStored matches the errors of a transaction that could not write.
	ErrNotStored = errors.New("the store could not be written")
	// ErrDamaged matches every error about a damaged file.
	ErrDamaged = errors.New("the file is damaged")
	// ErrLocked says that another process has the file open.
	ErrLocked = berrors.ErrTimeout
)

func damagef(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

// blockError says which rows cannot be read: those of one block.
type blockError struct {
	id           string // of their import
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

// IsBlockError reports whether an error is about one damaged block. Other blocks can still be read.
func IsBlockError(err error) bool { return errors.As(err, new(*blockError)) }

// What to do about a damaged store, about an older copy of one, and about one of a later
// version.
const (
	RepairHint       = "choir data repair keeps what is sound"
	olderCopyHint    = "remove it, and restore a backup or import the data again"
	newerVersionHint = "a newer choir wrote it; use that one, or restore a backup that this " +
		"one made"
)

// errRepairAdvised marks an error to which AdviseRepair has added its advice.
var errRepairAdvised = errors.New("a repair was advised")

// AdviseRepair appends RepairHint to an error, unless it has the hint already.
func AdviseRepair(err error) error {
	if errors.Is(err, errRepairAdvised) || IsBlockError(err) {
		return err
	}
	return usererr.WithKind(fmt.Errorf("%w; %s", err, RepairHint), errRepairAdvised)
}

// withRepairHint applies AdviseRepair to an error about damage, and returns any other as it is.
func withRepairHint(err error) error {
	if errors.Is(err, ErrDamaged) {
		return AdviseRepair(err)
	}
	return err
}

// DiskError turns the system's errors for a lack of room into ErrDiskFull and ErrTooLarge.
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

// onlyIf returns err if yes, else nil.
func onlyIf(yes bool, err error) error {
	if yes {
		return err
	}
	return nil
}
