package coordinator

import (
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// diskUsageInterval is how long the measured size of the coordinator's directory is cached.
// Measuring is slow, because the directory may contain ten thousand files.
const diskUsageInterval = 30 * time.Second

// diskUsage measures and caches the size of a coordinator's directory.
type diskUsage struct {
	dir string

	mu    sync.Mutex // guards the fields below
	at    time.Time  // time of the last scan
	known dirSizes
}

// dirSizes holds a directory's total size in bytes, its number of blobs, and their size in bytes.
type dirSizes struct{ bytes, blobs, blobBytes uint64 }

// get returns the directory's sizes, and rescans the directory if the cached values are too old. It
// skips files that are deleted during the scan.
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
			// Count only complete blobs. A blob that is still being written has a file name that
			// starts with a dot.
			u.known.blobs++
			u.known.blobBytes += size
		}
		return nil
	})
	return u.known
}
