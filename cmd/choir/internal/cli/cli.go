// Package cli is what commands use to talk to people: errors with hints, tables and JSON, progress,
// durations, questions on the terminal, and secrets from files.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/privacy/seal"
)

// Terminal is where a command writes: data to Out, messages to Err.
type Terminal struct {
	Out, Err io.Writer
	Work     int // scrypt work factor for new passphrases (seal.Lock); 0 outside tests
	// connects commands to coordinators instead of TCP; nil outside tests
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Version is the version of this program. A command's Run gets it by naming it as a parameter.
type Version string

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

// ErrSilent means exit code 1 without a message, because the command has printed all errors.
var ErrSilent = errors.New("")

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

// CheckNew returns an error if the file exists and force is false.
func CheckNew(path string, force bool) error {
	if _, err := os.Lstat(path); err == nil && !force {
		return WithHint(fmt.Errorf("%s already exists", path),
			"add --force to write over it, or name another file")
	}
	return nil
}

// WriteNew writes a file. It overwrites an existing one only if force is true.
func WriteNew(path string, body []byte, force bool) error {
	if err := CheckNew(path, force); err != nil {
		return err
	}
	return seal.WriteFile(path, body)
}

// Exists reports whether there is a file or directory at path.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
