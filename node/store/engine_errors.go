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

// errDamaged matches every error about a damaged file.
var errDamaged = errors.New("the file is damaged")

func damagef(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errDamaged, fmt.Sprintf(format, args...))
}

// rowError says which rows cannot be read: those of one block.
type rowError struct {
	id           string // of their import
	first, count int
	err          error
}

func (e *rowError) Error() string {
	if e.count == 1 {
		return fmt.Sprintf("row %d of import %s: %v; %s", e.first, e.id, e.err, damageCure)
	}
	return fmt.Sprintf("rows %d to %d of import %s: %v; %s", e.first, e.first+e.count-1, e.id, e.err,
		damageCure)
}
func (e *rowError) Unwrap() error { return e.err }

// What to do about a damaged store, about an older copy of one, and about one of a later
// version.
const (
	damageCure    = "choir data repair keeps what is sound"
	olderCopyCure = "remove it, and restore a backup or import the data again"
	newerCure     = "a newer choir wrote it; use that one, or restore a backup that this one made"
)

// errRepairAdvised marks an error to which withCure has added its advice.
var errRepairAdvised = errors.New("a repair was advised")

// withCure adds the cure to an error about damage that lacks it.
func withCure(err error) error {
	damaged := errors.Is(err, errDamaged) || errors.Is(err, keyindex.ErrDamaged)
	if !damaged || errors.Is(err, errRepairAdvised) || errors.As(err, new(*rowError)) {
		return err
	}
	return usererr.WithKind(fmt.Errorf("%w; %s", err, damageCure), errRepairAdvised)
}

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
	return diskspace.IsFull(err)
}

func isUnsealed(err error) bool { return errors.Is(err, seal.ErrSealed) }

// onlyIf returns err if yes, else nil.
func onlyIf(yes bool, err error) error {
	if yes {
		return err
	}
	return nil
}
