package hub

import (
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// DamagedError names files in the cache that are wrong. Other programs may have written them, and
// other models may share them, so only the user deletes them. Fetch then downloads them again.
type DamagedError struct {
	Files []string // as the model names them
	Paths []string // what has to be deleted
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("the cache's %s is damaged", strings.Join(e.Files, ", "))
}

// Verify checks the files in a folder of Fetch against the hashes that name their blobs. It changes
// nothing, and returns a *DamagedError if a hash differs.
func Verify(folder string) error {
	var damaged DamagedError
	err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		blob := blobOf(path)
		isRead := filepath.Ext(path) == ".json" ||
			slices.Contains([]string{weightsFile, vocabularyFile}, filepath.Base(path))
		if blob == "" || !isRead {
			return nil
		}
		want := filepath.Base(blob)
		if hash, err := hashOf(path, len(want)); err != nil || hash == want {
			return err
		}
		damaged.Files = append(damaged.Files, filepath.Base(path))
		damaged.Paths = append(damaged.Paths, blob)
		if shared := linkTarget(blob); shared != "" {
			damaged.Paths = append(damaged.Paths, shared)
		}
		return nil
	})
	if len(damaged.Files) > 0 {
		return &damaged
	}
	return err
}

// blobOf returns the blob to which a snapshot's file links, or nothing. It follows only one link: a
// blob may itself link to the store that all models share, whose names are hashes of another kind.
func blobOf(path string) string {
	blob := linkTarget(path)
	dir, hash := filepath.Split(blob)
	if filepath.Base(dir) != "blobs" || !hashPattern.MatchString(hash) || !exists(path) {
		return ""
	}
	return blob
}

// linkTarget returns the path to which a link points, or nothing if it is no link.
func linkTarget(link string) string {
	target, err := os.Readlink(link)
	if err != nil || filepath.IsAbs(target) {
		return target
	}
	dir, err := filepath.EvalSymlinks(filepath.Dir(link)) // .. starts from where the link really is
	if err != nil {
		return ""
	}
	return filepath.Join(dir, target)
}

// hashOf returns a file's hash of that many digits: git's id of a small file, or the SHA-256 of a
// large one.
func hashOf(path string, digits int) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	if digits == 2*sha1.Size {
		info, err := f.Stat()
		if err != nil {
			return "", err
		}
		h = sha1.New()
		fmt.Fprintf(h, "blob %d\x00", info.Size())
	}
	_, err = io.Copy(h, f)
	return hex.EncodeToString(h.Sum(nil)), err
}
