package diskspace

import (
	"syscall"

	"golang.org/x/sys/windows"
)

var fullErrors = [...]error{syscall.ENOSPC, windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL,
	windows.ERROR_DISK_QUOTA_EXCEEDED}

// Of returns the bytes of the disk that holds a directory: all, and those free for this process.
func Of(dir string) (size, free uint64, err error) {
	name, err := windows.UTF16PtrFromString(dir + `\`) // the name of a share must end so
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, &size, nil)
	}
	return size, free, err
}
