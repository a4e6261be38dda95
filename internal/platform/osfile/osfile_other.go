//go:build !windows

package osfile

import (
	"errors"
	"os"
)

// CanReplaceMapped is true if Rename can replace a memory-mapped file on this platform.
const CanReplaceMapped = true

// OpenFile is like os.OpenFile, but creates new files as private.
func OpenFile(path string, flag int) (*os.File, error) { return os.OpenFile(path, flag, 0o600) }

// CreateTemp creates a private file whose name begins with prefix.
func CreateTemp(dir, prefix string) (*os.File, error) { return os.CreateTemp(dir, prefix+"*") }

// Scratch creates a private temporary file that is deleted when it is closed or the process exits.
func Scratch(dir, prefix string) (*os.File, error) {
	f, err := CreateTemp(dir, prefix)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// MkdirAll is like os.MkdirAll, but creates new directories as private.
func MkdirAll(path string) error { return os.MkdirAll(path, 0o700) }

// Restrict makes a file or socket private.
func Restrict(path string) error { return os.Chmod(path, 0o600) }

// Rename calls os.Rename. Call SyncDir afterwards to make the rename durable.
func Rename(from, to string) error { return os.Rename(from, to) }

// SyncDir syncs a directory, which makes file creations, renames and removals in it durable.
func SyncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
