// Package usererr has errors that tell the user what to do. A command prints the hint of an error
// on a line of its own, so code below the commands can give advice without printing anything.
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

// UsageError is wrong usage that the command line parser cannot notice. It ends with exit code 2.
type UsageError struct {
	Text string
	Hint string
}

func (e *UsageError) Error() string { return e.Text }

// Usage makes a UsageError. The hint may be empty.
func Usage(text, hint string) *UsageError { return &UsageError{Text: text, Hint: hint} }

// Hinted is an error with a hint: what the user can do about it.
type Hinted struct {
	err  error
	Hint string
}

func (e *Hinted) Error() string { return e.err.Error() }
func (e *Hinted) Unwrap() error { return e.err }

// WithHint adds a hint to an error.
func WithHint(err error, hint string) *Hinted { return &Hinted{err: err, Hint: hint} }

// FileError adds a hint to the error of a file that cannot be opened.
func FileError(what string, err error) error {
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission) {
		return WithHint(fmt.Errorf("read %s: %w", what, err),
			"check the path, and whether you may read the file")
	}
	return err
}

// Suggest is the hint for an unknown word: the most similar known word, or all known words.
func Suggest(word string, known []string) string {
	best := nearest.Word(word, known)
	if best != "" {
		return DidYouMean(best)
	}
	return "known here: " + strings.Join(known, ", ")
}

// DidYouMean is the hint that names a similar word.
func DidYouMean(word string) string { return fmt.Sprintf("did you mean %q?", word) }
