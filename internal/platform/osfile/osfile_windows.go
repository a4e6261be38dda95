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

// CanReplaceMapped says whether Rename can replace a file that is mapped into memory.
const CanReplaceMapped = false

const shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE

// OpenFile is os.OpenFile without O_APPEND and O_SYNC. A new file is private from its first moment.
// The file can be renamed and removed while it is open.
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

// Scratch creates a private file that is gone when it is closed or the process ends.
func Scratch(dir, prefix string) (*os.File, error) {
	return createTemp(dir, prefix, windows.FILE_ATTRIBUTE_TEMPORARY|windows.FILE_FLAG_DELETE_ON_CLOSE)
}

func createTemp(dir, prefix string, attributes uint32) (*os.File, error) {
	path := filepath.Join(cmp.Or(dir, os.TempDir()), prefix+rand.Text())
	return open(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, attributes)
}

// Rename is os.Rename, and returns when the new name is on the disk. Readers and virus scanners
// hold files for a moment, so it tries for two seconds.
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

// replaceOpen replaces a file that somebody has from Open, which MoveFileEx never does. os.Root
// renames with POSIX semantics where the file system has them.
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

// SyncDir only checks that the directory is there. Windows documents no way to sync one: Rename
// writes through instead, and syncing a new file makes its name durable.
func SyncDir(path string) error {
	_, err := os.Stat(path)
	return err
}
