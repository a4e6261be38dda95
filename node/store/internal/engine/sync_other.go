//go:build !linux

package engine

import "os"

// syncData flushes the contents of f to disk.
func syncData(f *os.File) error { return f.Sync() }
