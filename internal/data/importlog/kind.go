package importlog

import (
	"errors"

	"choir.example/internal/data/validate"
)

// Kind is a short, readable reason why a file was rejected.
type Kind string

// The reasons for rejecting a file.
const (
	BadRows        Kind = "bad rows"
	LooksWrong     Kind = "looks wrong"
	OtherColumns   Kind = "other columns"
	NoRows         Kind = "no rows"
	ImportedBefore Kind = "imported before"
	DiskFull       Kind = "disk full"
	NotStored      Kind = "not stored"
	Unreadable     Kind = "unreadable"
)

// IsKnown reports whether k is one of the constants in this package.
func (k Kind) IsKnown() bool {
	switch k {
	case BadRows, LooksWrong, OtherColumns, NoRows, ImportedBefore, DiskFull, NotStored, Unreadable:
		return true
	}
	return false
}

// Error implements error, so that usererr.WithKind can attach a Kind to another error.
func (k Kind) Error() string { return string(k) }

// KindOf classifies an error that occurred while reading a file.
func KindOf(err error) Kind {
	var given Kind
	switch {
	case errors.As(err, &given):
		return given
	case errors.Is(err, validate.ErrRejected), errors.Is(err, validate.ErrTotals):
		return LooksWrong
	case errors.Is(err, validate.ErrMissingColumn), errors.Is(err, validate.ErrUnknownColumn):
		return OtherColumns
	case errors.As(err, new(*validate.BadRow)):
		return BadRows
	}
	return Unreadable
}
