//go:build !unix && !windows

package mapfile

import (
	"io"
	"os"
)

func mapWhole(f *os.File, size int) ([]byte, error) {
	// Allocate at least 16 bytes, because a smaller allocation may not be aligned to 8 bytes.
	b := make([]byte, size, max(size, 16))
	_, err := io.ReadFull(f, b)
	return b, err
}

func unmap([]byte) error { return nil }
