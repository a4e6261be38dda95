//go:build unix

package diskspace

import "syscall"

var fullErrors = [...]error{syscall.ENOSPC, syscall.EDQUOT}

// Of returns the size of the disk that contains dir and the space available to this process, in
// bytes. The size excludes reserved blocks, so that the ratio agrees with df.
func Of(dir string) (size, free uint64, err error) {
	var disk syscall.Statfs_t
	err = syscall.Statfs(dir, &disk)
	usable := disk.Blocks - disk.Bfree + disk.Bavail
	return usable * uint64(disk.Bsize), disk.Bavail * uint64(disk.Bsize), err
}
