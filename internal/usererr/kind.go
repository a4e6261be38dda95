package usererr

// WithKind tags err with a sentinel error (the kind argument), so that errors.Is matches both.
// Unlike %w in fmt.Errorf, it leaves the message of err unchanged.
func WithKind(err, kind error) error { return &kindError{err, kind} }

type kindError struct{ err, kind error }

func (e *kindError) Error() string   { return e.err.Error() }
func (e *kindError) Unwrap() []error { return []error{e.err, e.kind} }
