// Package errkind lets callers recognize an error with errors.Is without putting the text of the
// recognized error into the message, as %w in fmt.Errorf would.
//
//	return kind.Of(fmt.Errorf("import %s: %w", name, err), ErrNotImported)
//	…
//	if errors.Is(err, ErrNotImported) {
package errkind

// Of returns an error with err's text, in which errors.Is finds both err and kind.
func Of(err, kind error) error { return &ofKind{err, kind} }

type ofKind struct{ err, kind error }

func (e *ofKind) Error() string   { return e.err.Error() }
func (e *ofKind) Unwrap() []error { return []error{e.err, e.kind} }
