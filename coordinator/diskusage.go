package coordinator

import (
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// diskUsageInterval is how often the directory is read again for the sizes. It may hold ten
// thousand files.
const diskUsageInterval = 30 * time.Second

// diskUsage is what a coordinator's directory holds.
type diskUsage struct {
	dir string

	mu    sync.Mutex // guards the fields below
	at    time.Time  // of the last look
	known dirSizes
}

// dirSizes is what a directory holds: sizes in bytes, and a number of files.
type dirSizes struct{ bytes, blobs, blobBytes uint64 }

// get returns what the directory held lately. It leaves out files that vanish while it counts.
func (u *diskUsage) get(now time.Time) dirSizes {
	u.mu.Lock()
	defer u.mu.Unlock()
	if age := now.Sub(u.at); age >= 0 && age < diskUsageInterval {
		return u.known
	}
	u.at, u.known = now, dirSizes{}
	blobs := filepath.Join(u.dir, "blobs") + string(filepath.Separator)
	_ = filepath.WalkDir(u.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil
		}
		info, err := d.Info()
		if err != nil {
			return nil
		}
		size := uint64(info.Size())
		u.known.bytes += size
		if strings.HasPrefix(path, blobs) && !strings.HasPrefix(d.Name(), ".") {
			// leaves out a blob that is being written
			u.known.blobs++
			u.known.blobBytes += size
		}
		return nil
	})
	return u.known
}
