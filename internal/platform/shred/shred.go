// Package shred destroys key files by overwriting them before they are deleted. It cannot erase
// copies that the file system keeps elsewhere.
package shred

import (
	"cmp"
	"errors"
	"fmt"
	"os"
)

// File overwrites a file and removes it. A missing file is not an error.
func File(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err == nil {
		err = cmp.Or(Overwrite(f), f.Close(), os.Remove(path)) // all three calls run, even if one fails
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("destroy %s: %w", path, err)
	}
	return nil
}

// Overwrite fills a file with zeros in place.
func Overwrite(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if _, err := f.WriteAt(make([]byte, info.Size()), 0); err != nil {
		return err
	}
	return f.Sync()
}
