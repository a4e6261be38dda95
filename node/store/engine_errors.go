package store

import (
	"errors"
	"fmt"

	"choir.example/internal/platform/diskspace"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/keyindex"
	"choir.example/privacy/seal"
)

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

// ErrDamaged matches every error about a damaged file.
var ErrDamaged = errors.New("the file is damaged")

func damagef(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

// BlockError says which rows cannot be read: those of one block.
type BlockError struct {
	id           string // of their import
	first, count int
	err          error
}

func (e *BlockError) Error() string {
	if e.count == 1 {
		return fmt.Sprintf("row %d of import %s: %v; %s", e.first, e.id, e.err, RepairHint)
	}
	return fmt.Sprintf("rows %d to %d of import %s: %v; %s", e.first, e.first+e.count-1, e.id, e.err,
		RepairHint)
}
func (e *BlockError) Unwrap() error { return e.err }

// What to do about a damaged store, about an older copy of one, and about one of a later
// version.
const (
	RepairHint       = "choir data repair keeps what is sound"
	olderCopyHint    = "remove it, and restore a backup or import the data again"
	newerVersionHint = "a newer choir wrote it; use that one, or restore a backup that this one made"
)

// errRepairAdvised marks an error to which withRepairHint has added its advice.
var errRepairAdvised = errors.New("a repair was advised")

// withRepairHint adds the cure to an error about damage that lacks it.
func withRepairHint(err error) error {
	damaged := errors.Is(err, ErrDamaged) || errors.Is(err, keyindex.ErrDamaged)
	if !damaged || errors.Is(err, errRepairAdvised) || errors.As(err, new(*BlockError)) {
		return err
	}
	return usererr.WithKind(fmt.Errorf("%w; %s", err, RepairHint), errRepairAdvised)
}

// DiskError turns the system's errors for a lack of room into ErrDiskFull and ErrTooLarge.
func DiskError(err error) error {
	if isTooLarge(err) && !errors.Is(err, ErrTooLarge) {
		return fmt.Errorf("%w: %w", ErrTooLarge, err)
	}
	if IsDiskFull(err) {
		return fmt.Errorf("%w: %w", ErrDiskFull, err)
	}
	return err
}

func IsDiskFull(err error) bool {
	return diskspace.IsFull(err)
}

func isCorrupt(err error) bool { return errors.Is(err, seal.ErrSealed) }

// onlyIf returns err if yes, else nil.
func onlyIf(yes bool, err error) error {
	if yes {
		return err
	}
	return nil
}
