package osfile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/windows"
)

// User returns the security identifier (SID) of the user of this process.
func User() (*windows.SID, error) {
	token, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, fmt.Errorf("find the user of this process: %w", err)
	}
	return token.User.Sid, nil
}

// ownerOnly returns security attributes that grant full access to the current user only. `inherit`
// holds the inheritance flags, in Windows' Security Descriptor Definition Language.
func ownerOnly(inherit string) (*windows.SecurityAttributes, error) {
	user, err := User()
	if err != nil {
		return nil, err
	}
	a := &windows.SecurityAttributes{Length: uint32(unsafe.Sizeof(windows.SecurityAttributes{}))}
	a.SecurityDescriptor, err = windows.SecurityDescriptorFromString(
		fmt.Sprintf("D:P(A;%s;FA;;;%s)", inherit, user))
	return a, err
}

// MkdirAll is like os.MkdirAll, but only the current user can access the new directories and
// anything that is later created in them.
func MkdirAll(path string) error {
	path = filepath.Clean(path)
	parent := filepath.Dir(path)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) || parent == path {
		// There is no directory to create: either the path exists or it cannot be used. Let
		// os.MkdirAll return the appropriate result.
		return os.MkdirAll(path, 0o700)
	}
	if err := MkdirAll(parent); err != nil {
		return err
	}
	name, err := windows.UTF16PtrFromString(path)
	private, failed := ownerOnly("OICI")
	if err = cmp.Or(err, failed); err == nil {
		err = windows.CreateDirectory(name, private)
	}
	if err != nil && err != windows.ERROR_ALREADY_EXISTS {
		return &fs.PathError{Op: "mkdir", Path: path, Err: err}
	}
	return nil
}

// Restrict makes a file or socket private.
func Restrict(path string) error {
	if err := restrict(path); err != nil {
		return &fs.PathError{Op: "restrict access to", Path: path, Err: err}
	}
	return nil
}

func restrict(path string) error {
	name, err := windows.UTF16PtrFromString(path)
	private, failed := ownerOnly("")
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	h, err := windows.CreateFile(name, windows.READ_CONTROL|windows.WRITE_DAC, shareAll, nil,
		// Windows stores a socket file as a reparse point
		windows.OPEN_EXISTING, windows.FILE_FLAG_OPEN_REPARSE_POINT, 0)
	if err != nil {
		return err
	}
	defer windows.CloseHandle(h)
	return windows.SetKernelObjectSecurity(h,
		windows.DACL_SECURITY_INFORMATION|windows.PROTECTED_DACL_SECURITY_INFORMATION,
		private.SecurityDescriptor)
}
