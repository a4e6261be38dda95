// Package refusal has the error by which a node declines a task or a release. Such an error has two
// texts: the owner may read everything, but coordinators must learn nothing about protected rows.
package refusal

import (
	"fmt"

	"choir.example/internal/reasons"
)

// MaxReason is the maximum length of a public reason in bytes; coordinators cut longer ones.
const MaxReason = 200

// Error explains why the node does not do something.
type Error struct {
	Text string // for the owner
	// Public is for the coordinators. It reveals nothing about a protected row. About the number of
	// rows it says only that it is below what the job needs.
	Public *reasons.Reason
	// Preparing says that the reason ends by itself, so that rounds may wait for the node.
	Preparing bool
}

// New returns a refusal with a text for the owner, and a reason for the coordinators.
func New(text string, public reasons.Code, args ...any) *Error {
	return &Error{Text: text, Public: reasons.New(public, args...)}
}

// Public returns a refusal that tells the owner no more than the coordinators.
func Public(code reasons.Code, args ...any) *Error {
	why := reasons.New(code, args...)
	return &Error{Text: why.String(), Public: why}
}

func (e *Error) Error() string { return e.Text }

// Shortened returns the refusal with a public reason of at most MaxReason bytes.
func (e *Error) Shortened() *Error {
	return &Error{e.Text, e.Public.Shorten(MaxReason), e.Preparing}
}

// Because adds a public reason to an error, unless that is nil. The error's text stays the same. A
// public reason that it already has takes precedence.
func Because(err error, public reasons.Code, args ...any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w%w", err, New("", public, args...))
}
