package masking

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"choir.example/internal/sealedfile"
)

// isMirrored reports whether a record is kept twice. All are, but for prepared answers: those are
// secrets, and cost one round if they are lost.
func (r *Records) isMirrored(path string) bool {
	return r.durable && !strings.HasSuffix(path, replyFile)
}

func (r *Records) mirrored(path string) sealedfile.Mirrored {
	return sealedfile.MirroredIn(filepath.Dir(r.dir), filepath.Join(Dir, filepath.Base(path)), r.box)
}

func (r *Records) saveMirrored(path string, body []byte) error {
	r.mirrorMu.Lock()
	defer r.mirrorMu.Unlock()
	return r.mirrored(path).Write(body)
}

func (r *Records) loadMirrored(path string) ([]byte, error) {
	r.mirrorMu.Lock()
	defer r.mirrorMu.Unlock()
	file := r.mirrored(path)
	body, _, err := file.Read()
	if errors.Is(err, sealedfile.ErrLost) && filepath.Base(path) == weightsFile {
		sealedfile.RecordRepair(file.Dir, file.Name, "removed; the node rounds its public weights anew")
		return nil, file.Remove()
	}
	if errors.Is(err, sealedfile.ErrLost) {
		r.lost.CompareAndSwap(nil, new(fmt.Errorf("%w, so the node declines that masked job; have an "+
			"operator stop the job for good, then stop the node, remove %s, and start it", err,
			file.Paths())))
	}
	return body, err
}

// repairAll reads each record that has a copy, which mends the other one.
func (r *Records) repairAll() {
	for _, dir := range []string{r.dir, filepath.Join(filepath.Dir(r.dir), sealedfile.SpareDir, Dir)} {
		entries, _ := os.ReadDir(dir) // a node without masked jobs has neither
		for _, e := range entries {
			if name := e.Name(); name[0] != '.' && r.isMirrored(name) {
				_, _ = r.loadMirrored(name) // Loss and the job's tasks tell of a failure
			}
		}
	}
}

// Loss names a record without a sound copy, and the cure. It is nil if there is none.
func (r *Records) Loss() error {
	if lost := r.lost.Load(); lost != nil {
		return *lost
	}
	return nil
}
