package importlog

import (
	"errors"

	"choir.example/internal/data/validate"
)

// Kind says in plain words why a file was refused.
type Kind string

// The kinds of refusals.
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

// IsKnown reports whether the kind is one of the list.
func (k Kind) IsKnown() bool {
	switch k {
	case BadRows, LooksWrong, OtherColumns, NoRows, ImportedBefore, DiskFull, NotStored, Unreadable:
		return true
	}
	return false
}

// Error lets usererr.WithKind give an error a kind.
func (k Kind) Error() string { return string(k) }

// KindOf returns the kind of an error that came from reading a file.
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
