//go:build !linux

package osfile

import "os"

// StartSync does nothing on this platform. On Linux it starts writing a file's dirty pages to disk.
func StartSync(*os.File) {}
