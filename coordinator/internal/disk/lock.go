package disk

import (
	"errors"
	"fmt"
	"path/filepath"

	"choir.example/internal/platform/lockdir"
)

// Lock takes an exclusive lock on a coordinator's directory. The lock is held until unlock is
// called or the process exits.
func Lock(dir string) (unlock func(), err error) {
	unlock, err = lockdir.Lock(filepath.Join(dir, "lock"))
	if errors.Is(err, lockdir.ErrLocked) {
		err = errors.New("another coordinator is using this directory; stop that coordinator or use a " +
			"different directory")
	}
	if err != nil {
		return nil, fmt.Errorf("directory %s: %w", dir, err)
	}
	return unlock, nil
}
