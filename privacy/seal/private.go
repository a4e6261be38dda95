package seal

import (
	"fmt"
	"io"
	"io/fs"
	"os"
)

// ExposedError is returned if other users of this machine can read a file that contains a secret.
// They may already have read it, so the file is not used until someone has investigated and fixed
// its permissions.
type ExposedError struct {
	Path string
	Mode fs.FileMode // the file's permissions; meaningless on Windows
}

func (e *ExposedError) Error() string {
	return fmt.Sprintf("%s is readable by other users (%s)", e.Path, e.evidence())
}

// Fix returns the command that fixes the error by restricting access to the file.
func (e *ExposedError) Fix() string { return e.hint() }

// OpenPrivate opens a file that only its owner can access. If root owns the file, its group may
// also have read access. For a regular file with wider permissions, it returns an ExposedError.
// Pipes have no permissions of their own and are accepted. On Windows, only the current user, the
// system account and administrators may have access.
func OpenPrivate(path string) (*os.File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && info.Mode().IsRegular() {
		var open bool
		if open, err = isExposed(f, info); open {
			err = &ExposedError{path, info.Mode().Perm()}
		}
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// ReadPrivate is like os.ReadFile, with the permission checks of OpenPrivate.
func ReadPrivate(path string) ([]byte, error) {
	f, err := OpenPrivate(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}
