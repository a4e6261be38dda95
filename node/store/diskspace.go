package store

import (
	"errors"
	"path/filepath"

	"choir.example/internal/platform/diskspace"
	"choir.example/internal/usererr"
)

// Ready returns an error if the store is broken or the disk is full.
func (s *Store) Ready() error {
	if s.broken.Load() {
		return errors.New("the store is damaged; " + damageCure)
	}
	return s.checkSpace(0)
}

// checkSpace refuses a write that would use some of the reserved space. The error matches
// ErrDiskFull and syscall.ENOSPC, as if it came from the disk.
func (s *Store) checkSpace(bytes int) error {
	// bbolt writes new pages beside the old ones
	if err := diskspace.Check(filepath.Dir(s.path), 2*uint64(bytes)); err != nil {
		return usererr.WithKind(err, ErrDiskFull)
	}
	return nil
}
