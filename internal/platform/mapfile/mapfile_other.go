//go:build !unix && !windows

package mapfile

import (
	"io"
	"os"
)

func mapWhole(f *os.File, size int) ([]byte, error) {
	b := make([]byte, size, max(size, 16)) // the allocator packs smaller ones
	_, err := io.ReadFull(f, b)
	return b, err
}

func unmap([]byte) error { return nil }
