//go:build unix

package seal

import (
	"io/fs"
	"syscall"
)

// owner returns the user id of a file's owner, or -1 if it is not available.
func owner(info fs.FileInfo) int {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(s.Uid)
	}
	return -1
}
