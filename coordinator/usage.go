package coordinator

import (
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// usageEvery is how often the directory is read again for the sizes. It may hold ten thousand
// files.
const usageEvery = 30 * time.Second

// usage is what a coordinator's directory holds.
type usage struct {
	dir string

	mu    sync.Mutex // guards the fields below
	at    time.Time  // of the last look
	known held
}

// held is what a directory holds: sizes in bytes, and a number of files.
type held struct{ bytes, blobs, blobBytes uint64 }

// look returns what the directory held lately. It leaves out files that vanish while it counts.
func (u *usage) look(now time.Time) held {
	u.mu.Lock()
	defer u.mu.Unlock()
	if age := now.Sub(u.at); age >= 0 && age < usageEvery {
		return u.known
	}
	u.at, u.known = now, held{}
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
