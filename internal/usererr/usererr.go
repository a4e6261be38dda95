// Package usererr provides errors that carry a hint about what the user can do. The CLI prints the
// hint on a separate line, so library code can give advice without printing anything itself.
//
//	return usererr.WithHint(err, "add --force to overwrite the file")
package usererr

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"choir.example/internal/config/nearest"
)

// UsageError is a usage error that the command-line parser cannot detect. The CLI exits with code 2
// for it.
type UsageError struct {
	Text string
	Hint string
}

func (e *UsageError) Error() string { return e.Text }

// Usage returns a UsageError. The hint may be empty.
func Usage(text, hint string) *UsageError { return &UsageError{Text: text, Hint: hint} }

// Hinted is an error with a hint about how the user can fix it.
type Hinted struct {
	err  error
	Hint string
}

func (e *Hinted) Error() string { return e.err.Error() }
func (e *Hinted) Unwrap() error { return e.err }

// WithHint adds a hint to an error.
func WithHint(err error, hint string) *Hinted { return &Hinted{err: err, Hint: hint} }

// FileError adds context and a hint to an error about a missing file or denied access. It returns
// other errors unchanged.
func FileError(what string, err error) error {
	if path := (*os.PathError)(nil); errors.As(err, &path) && path.Path == "-" {
		return PipeError(what, "standard input")
	}
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission) {
		return WithHint(fmt.Errorf("read %s: %w", what, err),
			"check the path and the file's permissions")
	}
	return err
}

// PipeError returns the error for a pipe that was passed where a file is needed.
func PipeError(what, pipe string) error {
	return WithHint(fmt.Errorf("read %s: expected a file, not %s", what, pipe),
		"save the "+what+" to a file, and pass the name of that file")
}

// Suggest returns the hint for an unknown word. The hint names the closest known word, or lists all
// known words if none is close.
func Suggest(word string, known []string) string {
	best := nearest.Word(word, known)
	if best != "" {
		return DidYouMean(best)
	}
	return "expected one of: " + strings.Join(known, ", ")
}

// DidYouMean returns a hint that suggests a word.
func DidYouMean(word string) string { return fmt.Sprintf("did you mean %q?", word) }
