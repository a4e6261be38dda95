// Package refusal defines the error that a node returns when it declines a task or rejects a
// release. The error has two messages: a detailed one for the node owner, and a public one for the
// coordinators, which must reveal nothing about privacy-protected rows.
package refusal

import (
	"fmt"

	"choir.example/internal/present/advice"
	"choir.example/internal/reasons"
)

// MaxReason is the maximum length of a public reason in bytes. Coordinators truncate longer
// reasons.
const MaxReason = 200

// Error explains why the node declined a task or rejected a release.
type Error struct {
	Text string // detailed message for the node owner
	// Public is the reason that is sent to the coordinators. It reveals nothing about the content
	// of any protected row. At most, it reveals that the node has fewer rows than the job needs.
	Public *reasons.Reason
	// Preparing is true if the node is only temporarily not ready, for example because it is still
	// downloading a text encoder. Rounds may then wait for the node.
	Preparing bool
	// Cause and Fix are the two halves of an alert, if the fix offers a command.
	Cause string
	Fix   advice.Text
}

// New returns an Error with a message for the node owner and a public reason for the coordinators.
func New(text string, public reasons.Code, args ...any) *Error {
	return &Error{Text: text, Public: reasons.New(public, args...)}
}

// Public returns an Error whose message for the node owner is the same as its public reason.
func Public(code reasons.Code, args ...any) *Error {
	why := reasons.New(code, args...)
	return &Error{Text: why.String(), Public: why}
}

// WithFix appends a fix that offers commands to the message. The parts are as for [advice.New].
func (e *Error) WithFix(parts ...any) *Error {
	e.Cause = e.Text
	e.Fix = advice.New(parts...)
	e.Text += "; " + e.Fix.String()
	return e
}

func (e *Error) Error() string { return e.Text }

// Shortened returns a copy of e whose public reason is truncated to MaxReason bytes.
func (e *Error) Shortened() *Error {
	short := *e
	short.Public = e.Public.Shorten(MaxReason)
	return &short
}

// Because wraps err with a reason that may be sent to the coordinators, without changing the
// error's message. It returns nil if err is nil. If err already carries such a reason, the existing
// reason takes precedence.
func Because(err error, public reasons.Code, args ...any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w%w", err, New("", public, args...))
}
