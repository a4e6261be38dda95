package osfile

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/windows"
)

// CanReplaceMapped is true if Rename can replace a memory-mapped file on this platform.
const CanReplaceMapped = false

const shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE

// OpenFile is like os.OpenFile, but does not support O_APPEND or O_SYNC. A new file is private from
// the moment it is created. The file can be renamed or removed while it is open.
func OpenFile(path string, flag int) (*os.File, error) {
	return open(path, flag, windows.FILE_ATTRIBUTE_NORMAL)
}

func open(path string, flag int, attributes uint32) (*os.File, error) {
	name, err := windows.UTF16PtrFromString(path)
	private, failed := ownerOnly("")
	if flag&(os.O_APPEND|os.O_SYNC) != 0 {
		err = errors.ErrUnsupported
	}
	var h windows.Handle
	if err = cmp.Or(err, failed); err == nil {
		h, err = windows.CreateFile(name, accessMode(flag), shareAll, private, creationDisposition(flag),
			attributes, 0)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	f := os.NewFile(uintptr(h), path)
	if flag&os.O_TRUNC != 0 {
		if err := f.Truncate(0); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return f, nil
}

func accessMode(flag int) uint32 {
	switch {
	case flag&os.O_RDWR != 0:
		return windows.GENERIC_READ | windows.GENERIC_WRITE
	case flag&os.O_WRONLY != 0:
		return windows.GENERIC_WRITE | windows.FILE_READ_ATTRIBUTES
	}
	return windows.GENERIC_READ
}

func creationDisposition(flag int) uint32 {
	switch {
	case flag&os.O_CREATE == 0:
		return windows.OPEN_EXISTING
	case flag&os.O_EXCL != 0:
		return windows.CREATE_NEW
	}
	return windows.OPEN_ALWAYS
}

// CreateTemp creates a private file whose name begins with prefix.
func CreateTemp(dir, prefix string) (*os.File, error) {
	return createTemp(dir, prefix, windows.FILE_ATTRIBUTE_NORMAL)
}

// Scratch creates a private temporary file that is deleted when it is closed or the process exits.
func Scratch(dir, prefix string) (*os.File, error) {
	return createTemp(dir, prefix, windows.FILE_ATTRIBUTE_TEMPORARY|windows.FILE_FLAG_DELETE_ON_CLOSE)
}

func createTemp(dir, prefix string, attributes uint32) (*os.File, error) {
	path := filepath.Join(cmp.Or(dir, os.TempDir()), prefix+rand.Text())
	return open(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, attributes)
}

// Rename is like os.Rename, but returns only when the new name is on disk. It retries for two
// seconds, because readers and virus scanners can hold a file open briefly.
func Rename(from, to string) error {
	err := move(from, to)
	for try := 0; try < 100 && isBusy(err); try++ {
		if replaceOpen(from, to) {
			return flush(to)
		}
		time.Sleep(20 * time.Millisecond)
		err = move(from, to)
	}
	if err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}

func isBusy(err error) bool {
	return err == windows.ERROR_ACCESS_DENIED || err == windows.ERROR_SHARING_VIOLATION
}

func move(from, to string) error {
	source, err := windows.UTF16PtrFromString(from)
	if err != nil {
		return err
	}
	target, err := windows.UTF16PtrFromString(to)
	if err != nil {
		return err
	}
	return windows.MoveFileEx(source, target,
		windows.MOVEFILE_REPLACE_EXISTING|windows.MOVEFILE_WRITE_THROUGH)
}

// replaceOpen replaces a file that is currently open through Open, which MoveFileEx cannot do. It
// uses os.Root, which renames with POSIX semantics if the file system supports them.
func replaceOpen(from, to string) (done bool) {
	root, err := os.OpenRoot(filepath.Dir(from))
	if err != nil {
		return false
	}
	defer root.Close()
	below, err := filepath.Rel(filepath.Dir(from), to)
	return err == nil && root.Rename(filepath.Base(from), below) == nil
}

func flush(path string) error {
	f, err := OpenFile(path, os.O_WRONLY)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// SyncDir only checks that the directory exists, because Windows has no documented way to sync a
// directory. File names become durable in other ways: Rename writes through to disk, and syncing a
// new file also saves its name.
func SyncDir(path string) error {
	_, err := os.Stat(path)
	return err
}
