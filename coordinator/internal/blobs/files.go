package blobs

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"time"

	"choir.example/internal/state"
)

// Inspect verifies a blob on the local disk. It returns the size of the blob's file, and an error
// if the file is damaged or unreadable. It returns no error for a missing blob, because a separate
// background task finds and fetches missing blobs.
func (s *Store) Inspect(id [32]byte) (size int64, err error) {
	info, err := os.Stat(s.Path(id))
	if err == nil {
		size = info.Size()
		err = s.verify(id)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return 0, nil
	// The file exists but cannot be read, so report it as damaged. This case excludes ErrMissing,
	// which means that the file's content is corrupt. The `verify` method has already reported such
	// a file.
	case err != nil && !errors.Is(err, ErrMissing):
		s.Log.Warn("blob on disk cannot be read; it will be fetched from a peer", "error", err)
		s.reportDamage(id)
	}
	return size, err
}

func (s *Store) reportDamage(id [32]byte) {
	if s.Damaged != nil {
		s.Damaged(id)
	}
}

// Each calls f for every blob on the local disk.
func (s *Store) Each(f func(id state.Digest, written time.Time) error) error {
	return filepath.WalkDir(s.Dir, func(path string, d fs.DirEntry, err error) error {
		if os.IsNotExist(err) {
			return nil // The file or directory was just deleted, or no blob has been stored yet.
		}
		if err != nil || d.IsDir() {
			return err
		}
		var id state.Digest
		name := filepath.Base(filepath.Dir(path)) + d.Name()
		if n, err := hex.Decode(id[:], []byte(name[:min(len(name), 2*len(id))])); err != nil ||
			n != len(id) || len(name) != 2*len(id) {
			return nil // The name is not a blob id, so this is a temporary file. Skip it.
		}
		info, err := d.Info()
		if os.IsNotExist(err) {
			return nil
		}
		if err != nil {
			return err
		}
		return f(id, info.ModTime())
	})
}

// StoredWithin reports whether a blob was stored within the given duration, measured with the
// monotonic clock. Storing an existing blob again resets this time, even though its file is not
// rewritten.
func (s *Store) StoredWithin(id state.Digest, within time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.storedAt[id]
	return ok && time.Since(at) < within
}

// ForgetOlder discards old entries from the in-memory map of the times at which blobs were stored
// (see StoredWithin). It discards the entries that are at least as old as the given duration.
func (s *Store) ForgetOlder(than time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.storedAt, func(_ [32]byte, at time.Time) bool { return time.Since(at) >= than })
}

// Remove deletes a blob.
func (s *Store) Remove(id state.Digest) error {
	return s.Write(func() error {
		if err := os.Remove(s.Path(id)); err != nil && !os.IsNotExist(err) {
			return err
		}
		return nil
	})
}
