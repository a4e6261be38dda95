package disk

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"

	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/shred"
)

// Shred overwrites and deletes a file, and syncs its directory. The file system may retain old
// copies of the content, but these are still encrypted with the coordinator's data key.
func Shred(path string) error {
	if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return cmp.Or(shred.File(path), osfile.SyncDir(filepath.Dir(path)))
}
