package usererr

// WithKind returns an error that has the text of err, and for which errors.Is matches both err and
// kind. Unlike %w in fmt.Errorf, it does not add the text of kind to the message.
func WithKind(err, kind error) error { return &kindError{err, kind} }

type kindError struct{ err, kind error }

func (e *kindError) Error() string   { return e.err.Error() }
func (e *kindError) Unwrap() []error { return []error{e.err, e.kind} }
