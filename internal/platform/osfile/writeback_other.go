//go:build !linux

package osfile

import "os"

// StartSync does something only on Linux.
func StartSync(*os.File) {}
