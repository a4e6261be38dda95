package store

import (
	"errors"
	"fmt"
	"path/filepath"
	"syscall"

	"choir.example/internal/leaf/kind"
)

// reservedSpace is how many bytes of a disk imports leave free, or a tenth of a smaller disk. The
// node needs them for its own work and to remove what did not fit; other programs on the machine
// need some, too.
const reservedSpace = 64 << 20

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
	var disk syscall.Statfs_t
	if err := syscall.Statfs(filepath.Dir(s.path), &disk); err != nil {
		return nil // the write will fail if there is no space
	}
	block := uint64(disk.Bsize)
	free, keep := disk.Bavail*block, min(uint64(reservedSpace), disk.Blocks*block/10)
	if free < keep+2*uint64(bytes) { // bbolt writes new pages beside the old ones
		return kind.Of(fmt.Errorf("the disk is full: %d MB are free, and %d MB must stay free; make room and try again: %w", free>>20, keep>>20, syscall.ENOSPC), ErrDiskFull)
	}
	return nil
}
