package seal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/shred"
)

// WriteFile writes a file with mode 0600 atomically, even across a power failure. It writes and
// syncs a temporary file, renames it, and syncs the directory. On Windows, only the current user
// gets access to the file.
func WriteFile(path string, body []byte) error { return WriteParts(path, body) }

// WriteParts is like WriteFile, but writes the concatenation of parts.
func WriteParts(path string, parts ...[]byte) error {
	f, err := osfile.CreateTemp(filepath.Dir(path), ".new-")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	// Remove the temporary file on failure. After a successful rename, this does nothing.
	defer os.Remove(f.Name())
	for _, part := range parts {
		if err == nil {
			_, err = f.Write(part)
		}
	}
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := osfile.Rename(f.Name(), path); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := osfile.SyncDir(filepath.Dir(path)); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// replaceFile is like WriteFile, but also overwrites the old content in place, so that no copy of
// an old key remains. Storage that remaps writes, such as an SSD, may still keep the old blocks for
// a while.
func replaceFile(path string, body []byte) error {
	before, err := shred.Hold(path)
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	defer before.Release()
	if err := WriteFile(path, body); err != nil {
		return err
	}
	if err := before.Overwrite(); err != nil {
		return fmt.Errorf("overwrite the old content of %s: %w", path, err)
	}
	return nil
}
