// Package refusal has the error by which a node declines a task or a release. Such an error has two
// texts: the owner may read everything, but coordinators must learn nothing about protected rows.
package refusal

import "fmt"

// MaxReason is the maximum length of a public reason in bytes; coordinators cut longer ones.
const MaxReason = 200

// Error explains why the node does not do something.
type Error struct {
	Text string // for the owner
	// Public is for the coordinators. It reveals nothing about a protected row. About the number of
	// rows it says only that it is below what the job needs.
	Public string
	// Preparing says that the reason ends by itself, so that rounds may wait for the node.
	Preparing bool
}

// New returns a refusal with a text for the owner, and one for the coordinators.
func New(text, public string) *Error { return &Error{Text: text, Public: public} }

func (e *Error) Error() string { return e.Text }

// Because adds a public reason to an error, unless that is nil. The error's text stays the same. A
// public reason that it already has takes precedence.
func Because(err error, public string) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w%w", err, &Error{Public: public})
}
