package diskspace

import (
	"syscall"

	"golang.org/x/sys/windows"
)

var fullErrors = [...]error{syscall.ENOSPC, windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL,
	windows.ERROR_DISK_QUOTA_EXCEEDED}

// Of returns the total size of the disk that contains dir and the space available to this process,
// in bytes.
func Of(dir string) (size, free uint64, err error) {
	name, err := windows.UTF16PtrFromString(dir + `\`) // a UNC path must end in a backslash
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, &size, nil)
	}
	return size, free, err
}
