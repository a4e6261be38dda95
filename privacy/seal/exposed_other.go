//go:build !windows

package seal

import (
	"fmt"
	"io/fs"
	"os"
)

func isExposed(_ *os.File, info fs.FileInfo) (bool, error) {
	return exposed(info.Mode().Perm(), owner(info), os.Geteuid()), nil
}

// exposed reports whether other users may read or write a file. There is one exception: a file that
// root owns may be readable by its group, unless this process runs as root. Kubernetes mounts
// Secrets with such permissions.
func exposed(mode fs.FileMode, owner, self int) bool {
	if owner == 0 && self != 0 {
		return mode&0o037 != 0
	}
	return mode&0o077 != 0
}

func (e *ExposedError) evidence() string { return fmt.Sprintf("mode %04o", e.Mode) }
func (e *ExposedError) hint() string     { return "chmod 600 " + e.Path }
