package training

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// keepUnusedCode is how long saved code must stay unused before it is removed. A coordinator that
// is catching up may omit code for a while, and the node cannot fetch it again.
const keepUnusedCode = time.Hour

// PruneCode removes the saved code that neither the coordinators nor a loaded model need. It does
// nothing if `needed` is nil. It must not be called concurrently.
func (w *Trainer) PruneCode(needed *choirv1.NeededCode) (err error) {
	if needed == nil || !w.Programs.HasTrainer() {
		return nil
	}
	unusedSince := map[string]time.Time{}
	for _, path := range w.Programs.unusedCode(needed.Digests) {
		since, known := w.unusedSince[path]
		if !known {
			since = w.now()
		}
		if w.now().Sub(since) < keepUnusedCode {
			unusedSince[path] = since
		} else {
			err = errors.Join(err, os.Remove(path))
		}
	}
	w.unusedSince = unusedSince
	return err
}

// unusedCode returns the paths of the copies and notes that are neither needed nor running. The
// digest "" stands for releases that name no code, and so keeps every note with its copy.
func (p Programs) unusedCode(needed []string) (unused []string) {
	keepNotes := slices.Contains(needed, "")
	needed = slices.Concat(needed, p.predictions.inUse())
	for _, own := range p.models {
		needed = append(needed, own.predictions.inUse()...)
	}
	var copies []string
	// The directory may not exist yet. A file that cannot be listed stays.
	_ = filepath.WalkDir(p.codeDir, func(path string, _ fs.DirEntry, _ error) error {
		switch {
		case filepath.Ext(path) != ".json":
		case !strings.HasPrefix(filepath.Base(path), notePrefix):
			copies = append(copies, path)
		case keepNotes:
			needed = append(needed, readNote(path).Digest())
		case !slices.Contains(needed, readNote(path).Digest()):
			unused = append(unused, path)
		}
		return nil
	})
	for _, path := range copies {
		if !slices.Contains(needed, strings.TrimSuffix(filepath.Base(path), ".json")) {
			unused = append(unused, path)
		}
	}
	return unused
}
