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

// DamagedError lists corrupt files in the cache. This package does not delete them, because other
// programs may have written them and other models may share them. Once the user has deleted them,
// Fetch downloads them again.
type DamagedError struct {
	Files []string // file names within the model
	Paths []string // paths that the user must delete
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("the cached copy of %s is damaged", strings.Join(e.Files, ", "))
}

// Verify checks the files in a directory returned by Fetch against their hashes, which are the
// names of their blobs. It modifies nothing, and returns a *DamagedError if a hash does not match.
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

// blobOf follows a symbolic link into the cache's blobs directory, where each file is named after
// its hash. It returns the target's path, or "" if path is not such a link.
//
// The target may itself be a link, into a store that several models share. blobOf does not follow
// that second link, because the shared store names its files with a different kind of hash.
func blobOf(path string) string {
	blob := linkTarget(path)
	dir, hash := filepath.Split(blob)
	if filepath.Base(dir) != "blobs" || !hashPattern.MatchString(hash) || !exists(path) {
		return ""
	}
	return blob
}

// linkTarget returns the target of a symbolic link, or "" if the path is not a link.
func linkTarget(link string) string {
	target, err := os.Readlink(link)
	if err != nil || filepath.IsAbs(target) {
		return target
	}
	// A relative target may contain "..", so resolve it against the real path of the link's
	// directory.
	dir, err := filepath.EvalSymlinks(filepath.Dir(link))
	if err != nil {
		return ""
	}
	return filepath.Join(dir, target)
}

// hashOf returns a file's hash in hexadecimal. `digits` is the expected length of the hash, and
// selects the algorithm. A length of 40 selects the git blob id, which the hub uses for small
// files. Any other length selects SHA-256, which the hub uses for large files.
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
