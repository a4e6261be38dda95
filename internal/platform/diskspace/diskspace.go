// Package diskspace checks whether a disk has enough free space for a write, and recognises
// disk-full errors.
package diskspace

import (
	"errors"
	"fmt"
	"syscall"
)

// reservedBytes is the disk space that must stay free. On a small disk, only a tenth of the disk
// must stay free. The node needs this space to keep operating and to clean up after a write that
// did not fit. Other programs on the machine need free space too.
const reservedBytes = 64 << 20

// Check returns an error if writing the given number of bytes to dir would use any of the reserved
// space. The error matches syscall.ENOSPC, like a real disk-full error.
func Check(dir string, bytes uint64) error {
	size, free, err := Of(dir)
	if err != nil {
		// The free space is unknown, so allow the write. It will fail by itself if the disk is
		// full.
		return nil
	}
	keep := min(reservedBytes, size/10)
	if free < keep+bytes {
		return fmt.Errorf("the disk is full: %d MB are free, and %d MB must stay free; free some disk "+
			"space and try again: %w", free>>20, keep>>20, syscall.ENOSPC)
	}
	return nil
}

// IsFull reports whether err indicates a full disk or an exceeded disk quota.
func IsFull(err error) bool {
	for _, full := range fullErrors {
		if errors.Is(err, full) {
			return true
		}
	}
	return false
}
