// Package cli is what commands use to talk to people: tables and JSON, progress, durations,
// questions on the terminal, and secrets from files.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// Terminal is where a command writes: data to Out, messages to Err.
type Terminal struct {
	Out, Err   io.Writer
	ScryptWork int // scrypt work factor for new passphrases (seal.Lock); 0 outside tests
	// connects commands to coordinators instead of TCP; nil outside tests
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Version is the version of this program. A command's Run gets it by naming it as a parameter.
type Version string

// ErrSilent means exit code 1 without a message, because the command has printed all errors.
var ErrSilent = errors.New("")

// CheckOverwrite returns an error if the file exists and force is false.
func CheckOverwrite(path string, force bool) error {
	if _, err := os.Lstat(path); err == nil && !force {
		return usererr.WithHint(fmt.Errorf("%s already exists", path),
			"add --force to write over it, or name another file")
	}
	return nil
}

// WriteNew writes a file. It overwrites an existing one only if force is true.
func WriteNew(path string, body []byte, force bool) error {
	if err := CheckOverwrite(path, force); err != nil {
		return err
	}
	return seal.WriteFile(path, body)
}

// Exists reports whether there is a file or directory at path.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
