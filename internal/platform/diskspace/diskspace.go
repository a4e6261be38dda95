// Package diskspace says whether a node may fill its disk further.
package diskspace

import (
	"errors"
	"fmt"
	"syscall"
)

// reservedBytes is how many bytes of a disk stay free, or a tenth of a smaller disk. The node needs
// them for its own work and to remove what did not fit; other programs on the machine need some,
// too.
const reservedBytes = 64 << 20

// Check refuses to write so many bytes to a directory if that would use some of the reserved space.
// The error matches syscall.ENOSPC, as if it came from the disk.
func Check(dir string, bytes uint64) error {
	size, free, err := Of(dir)
	if err != nil {
		return nil // the write will fail if there is no space
	}
	keep := min(reservedBytes, size/10)
	if free < keep+bytes {
		return fmt.Errorf("the disk is full: %d MB are free, and %d MB must stay free; "+
			"make room and try again: %w", free>>20, keep>>20, syscall.ENOSPC)
	}
	return nil
}

// IsFull reports whether an error says that a disk or the user's quota is full.
func IsFull(err error) bool {
	for _, full := range fullErrors {
		if errors.Is(err, full) {
			return true
		}
	}
	return false
}
