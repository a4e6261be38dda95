package usererr

// WithKind returns an error with err's text, in which errors.Is finds both err and kind.
// Unlike %w in fmt.Errorf, it leaves the text of kind out of the message.
func WithKind(err, kind error) error { return &kindError{err, kind} }

type kindError struct{ err, kind error }

func (e *kindError) Error() string   { return e.err.Error() }
func (e *kindError) Unwrap() []error { return []error{e.err, e.kind} }
