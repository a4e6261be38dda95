//go:build !windows

package osfile

import (
	"errors"
	"os"
)

// CanReplaceMapped says whether Rename can replace a file that is mapped into memory.
const CanReplaceMapped = true

// OpenFile is os.OpenFile. A new file is private.
func OpenFile(path string, flag int) (*os.File, error) { return os.OpenFile(path, flag, 0o600) }

// CreateTemp creates a private file whose name begins with prefix.
func CreateTemp(dir, prefix string) (*os.File, error) { return os.CreateTemp(dir, prefix+"*") }

// Scratch creates a private file that is gone when it is closed or the process ends.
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

// MkdirAll is os.MkdirAll. New directories are private.
func MkdirAll(path string) error { return os.MkdirAll(path, 0o700) }

// Restrict makes a file or socket private.
func Restrict(path string) error { return os.Chmod(path, 0o600) }

// Rename is os.Rename. It is durable after SyncDir.
func Rename(from, to string) error { return os.Rename(from, to) }

// SyncDir makes created, renamed and removed files of a directory durable.
func SyncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
