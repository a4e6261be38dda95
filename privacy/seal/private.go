package seal

import (
	"fmt"
	"io"
	"io/fs"
	"os"
)

// ExposedError means that other users of this machine may read a file with a secret. As they may
// already have done so, nothing continues until somebody has looked into it.
type ExposedError struct {
	Path string
	Mode fs.FileMode // its permissions; without meaning on Windows
}

func (e *ExposedError) Error() string {
	return fmt.Sprintf("%s may be read by others (%s)", e.Path, e.evidence())
}

// Cure returns the command that restricts access to the file.
func (e *ExposedError) Cure() string { return e.hint() }

// OpenPrivate opens a file that only its owner may read, or root and one group of this process. A
// regular file with more permissions is an ExposedError. Pipes have no permissions of their own and
// are accepted. On Windows only this user, the system and administrators may have access.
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

// ReadPrivate is os.ReadFile with the checks of OpenPrivate.
func ReadPrivate(path string) ([]byte, error) {
	f, err := OpenPrivate(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}
