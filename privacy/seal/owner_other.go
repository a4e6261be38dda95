//go:build !unix && !windows

package seal

import "io/fs"

// owner is the user who owns a file; -1 if the system does not say.
func owner(fs.FileInfo) int { return -1 }
