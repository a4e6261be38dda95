package masking

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"choir.example/internal/sealedfile"
)

// isMirrored reports whether the file at path is stored in two copies. A saved unmaskReply has only
// one copy, because it contains secret shares and losing it affects only one round.
func (r *Records) isMirrored(path string) bool {
	return r.durable && !strings.HasSuffix(path, replyFile)
}

func (r *Records) mirrored(path string) sealedfile.Mirrored {
	return sealedfile.MirroredIn(filepath.Dir(r.dir), filepath.Join(Dir, filepath.Base(path)), r.box)
}

func (r *Records) saveMirrored(path string, body []byte) error {
	r.mirrorMu.Lock()
	defer r.mirrorMu.Unlock()
	return r.mirrored(path).Overwrite(body)
}

// replaceable lists the files that the node can create again, and how.
var replaceable = map[string]string{
	weightsFile:      "the node recomputes its public weights",
	replacementsFile: "the node fetches its peers' moves from the audit log again",
}

func (r *Records) loadMirrored(path string) ([]byte, error) {
	r.mirrorMu.Lock()
	defer r.mirrorMu.Unlock()
	file := r.mirrored(path)
	body, _, err := file.Read()
	if repair := replaceable[filepath.Base(path)]; repair != "" && errors.Is(err, sealedfile.ErrLost) {
		sealedfile.RecordRepair(file.Dir, file.Name, "removed; "+repair)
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

// repairAll reads every file that is stored in two copies. If one copy is missing or damaged,
// reading restores it from the other.
func (r *Records) repairAll() {
	for _, dir := range []string{r.dir, filepath.Join(filepath.Dir(r.dir), sealedfile.SpareDir, Dir)} {
		entries, _ := os.ReadDir(dir) // the directories do not exist before the first masked job
		for _, e := range entries {
			if name := e.Name(); name[0] != '.' && r.isMirrored(name) {
				// Errors can be ignored here. If a file is lost, the Loss method reports it, and
				// any task that needs the file fails.
				_, _ = r.loadMirrored(name)
			}
		}
	}
}

// Loss returns an error if both copies of one of the files are unusable, and otherwise nil. The
// error names the file and explains how to recover.
func (r *Records) Loss() error {
	if lost := r.lost.Load(); lost != nil {
		return *lost
	}
	return nil
}
