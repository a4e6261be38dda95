//go:build unix

package diskspace

import "syscall"

var fullErrors = [...]error{syscall.ENOSPC, syscall.EDQUOT}

// Of returns the total size of the disk that contains dir and the space available to this process,
// in bytes.
func Of(dir string) (size, free uint64, err error) {
	var disk syscall.Statfs_t
	err = syscall.Statfs(dir, &disk)
	return disk.Blocks * uint64(disk.Bsize), disk.Bavail * uint64(disk.Bsize), err
}
