//go:build !unix && !windows

package seal

import "io/fs"

// owner returns -1, because file owners are not available on this platform.
func owner(fs.FileInfo) int { return -1 }
