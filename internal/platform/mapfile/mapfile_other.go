//go:build !unix && !windows

package mapfile

import (
	"io"
	"os"
)

func mapWhole(f *os.File, size int) ([]byte, error) {
	b := make([]byte, size, max(size, 16)) // smaller allocations may not be 8-byte aligned
	_, err := io.ReadFull(f, b)
	return b, err
}

func unmap([]byte) error { return nil }
