package disk

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"

	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/shred"
)

// Shred destroys a file durably. Copies that the file system keeps are sealed under the data key.
func Shred(path string) error {
	if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return cmp.Or(shred.File(path), osfile.SyncDir(filepath.Dir(path)))
}
