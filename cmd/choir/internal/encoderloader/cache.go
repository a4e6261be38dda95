package encoderloader

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"choir.example/internal/platform/osfile"
	"choir.example/internal/textencoder/vectors"
)

// cache is the path of a directory that holds encoders converted to choir's format. Each file is
// named after its digest. For each source directory, an index file records the directory's
// fingerprint and the digest of its converted file.
//
// The cache is only an optimisation: an encoder that is missing or cannot be stored is converted
// again. The path is empty if the user has no cache directory.
type cache string

func userCache() cache {
	dir, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return cache(filepath.Join(dir, "choir", "encoders"))
}

// byDigest returns the cached file with the given digest. It returns nil if the file is missing or
// does not match the digest.
func (c cache) byDigest(digest string) []byte {
	if c == "" || digest == "" {
		return nil
	}
	file, err := os.ReadFile(filepath.Join(string(c), filepath.Base(digest)))
	if err != nil || vectors.Digest(file) != digest {
		return nil
	}
	return file
}

// byFolder returns the cached conversion of a source directory. It returns nil if there is none or
// if the directory has changed.
func (c cache) byFolder(folder string) []byte {
	if c == "" {
		return nil
	}
	// If the index file is missing, entry is empty and fails the check below.
	entry, _ := os.ReadFile(filepath.Join(string(c), indexName(folder)))
	stamp, digest, _ := strings.Cut(string(entry), " ")
	if stamp != fingerprint(folder) {
		return nil
	}
	return c.byDigest(digest)
}

func (c cache) store(folder, stamp string, file []byte) {
	digest := vectors.Digest(file)
	if c.write(digest, file) {
		c.write(indexName(folder), []byte(stamp+" "+digest))
	}
}

func (c cache) write(name string, body []byte) (written bool) {
	if c == "" || osfile.MkdirAll(string(c)) != nil {
		return false
	}
	f, err := osfile.CreateTemp(string(c), "partial-")
	if err != nil {
		return false
	}
	defer os.Remove(f.Name())
	_, err = f.Write(body)
	return cmp.Or(err, f.Close()) == nil &&
		osfile.Rename(f.Name(), filepath.Join(string(c), name)) == nil
}

func indexName(folder string) string {
	sum := sha256.Sum256([]byte(folder))
	return hex.EncodeToString(sum[:16]) + ".folder"
}

// fingerprint hashes the sizes and modification times of the files that a conversion may read. It
// includes the choir executable, because another version may convert differently.
func fingerprint(folder string) string {
	h := sha256.New()
	add := func(path string) {
		if info, err := os.Stat(path); err == nil {
			fmt.Fprintln(h, path, info.Size(), info.ModTime().UnixNano())
		}
	}
	// If the executable's path is unknown, only the files in the encoder's directory are hashed.
	program, _ := os.Executable()
	add(program)
	for _, pattern := range []string{"*.json", "*/*.json", "*.safetensors", "vocab.txt"} {
		names, _ := fs.Glob(os.DirFS(folder), pattern) // Glob fails only for a malformed pattern.
		for _, name := range names {
			add(filepath.Join(folder, name))
		}
	}
	return hex.EncodeToString(h.Sum(nil))
}
