//go:build unix

package upfolder

import (
	"os"
	"syscall"
)

// isOwnedByUser reports whether a file belongs to this process's user, or to root.
func isOwnedByUser(path string) bool {
	info, err := os.Lstat(path)
	if err != nil {
		return false
	}
	s, ok := info.Sys().(*syscall.Stat_t)
	return ok && (s.Uid == 0 || int(s.Uid) == os.Geteuid())
}
