//go:build unix

package diskspace

import "syscall"

var fullErrors = [...]error{syscall.ENOSPC, syscall.EDQUOT}

// Of returns the bytes of the disk that holds a directory: all, and those free for this process.
func Of(dir string) (size, free uint64, err error) {
	var disk syscall.Statfs_t
	err = syscall.Statfs(dir, &disk)
	return disk.Blocks * uint64(disk.Bsize), disk.Bavail * uint64(disk.Bsize), err
}
