package masking

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"choir.example/internal/sealedfile"
)

// isMirrored reports whether a record has a spare copy. Prepared unmask replies have none, because
// they are secret and losing one costs only one round.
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
		sealedfile.RecordRepair(file.Dir, file.Name, "removed; the node recomputes its public weights")
		return nil, file.Remove()
	}
	if errors.Is(err, sealedfile.ErrLost) {
		r.lost.CompareAndSwap(nil, new(fmt.Errorf("%w, so the node declines that masked job; ask an "+
			"operator to stop the job permanently, then stop the node, remove %s, and start the node again",
			err,
			file.Paths())))
	}
	return body, err
}

// repairAll reads each mirrored record. Reading repairs a missing or damaged copy from the intact
// one.
func (r *Records) repairAll() {
	for _, dir := range []string{r.dir, filepath.Join(filepath.Dir(r.dir), sealedfile.SpareDir, Dir)} {
		entries, _ := os.ReadDir(dir) // the directories do not exist before the first masked job
		for _, e := range entries {
			if name := e.Name(); name[0] != '.' && r.isMirrored(name) {
				_, _ = r.loadMirrored(name) // failures are reported later, by Records.Loss and the job's tasks
			}
		}
	}
}

// Loss returns an error that names a record with no intact copy and explains the fix. It returns
// nil if no record is lost.
func (r *Records) Loss() error {
	if lost := r.lost.Load(); lost != nil {
		return *lost
	}
	return nil
}
