// Package trainercode identifies the code of an external trainer. A trainer lists its own source
// files, both in its initial model and when a node starts it. Equal lists mean equal code. Because
// the trainer reports them itself, they find mistakes, not dishonest nodes.
package trainercode

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Script is the name of the file that a trainer starts from, whatever it is called on disk.
const Script = "__main__"

// maxFiles keeps a job's specification small.
const maxFiles = 256

// Files maps the name of each source file to its hex SHA-256. A name is Script, or a relative path
// with forward slashes. An empty Files means that the code is unknown.
type Files map[string]string

// Of returns the Files of source texts, which are keyed by name.
func Of(sources map[string][]byte) Files {
	files := Files{}
	for name, text := range sources {
		files[name] = sum(text)
	}
	return files
}

func sum(b []byte) string {
	digest := sha256.Sum256(b)
	return hex.EncodeToString(digest[:])
}

// Digest identifies all files together. It is "" if the code is unknown. Job terms contain it, so
// its definition must never change.
func (f Files) Digest() string {
	if len(f) == 0 {
		return ""
	}
	var list []byte
	for _, name := range slices.Sorted(maps.Keys(f)) {
		list = fmt.Appendf(list, "%s  %s\n", f[name], name)
	}
	return sum(list)
}

// Differing returns the sorted names of the files that differ, or that only one side has.
func (f Files) Differing(other Files) (names []string) {
	all := Files{}
	maps.Copy(all, f)
	maps.Copy(all, other)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if f[name] != other[name] {
			names = append(names, name)
		}
	}
	return names
}

var hexDigest = regexp.MustCompile(`^[0-9a-f]{64}$`)

// Check returns an error if there are too many files, or if a name or digest is malformed.
func (f Files) Check() error {
	if len(f) > maxFiles {
		return fmt.Errorf("the trainer's code has %d files; expected at most %d; install large "+
			"packages as libraries", len(f), maxFiles)
	}
	for name, digest := range f {
		if !IsPath(name) || !hexDigest.MatchString(digest) {
			return fmt.Errorf("the trainer's code lists %.60q with the digest %.70q; expected a "+
				"relative path and a SHA-256 in hex", name, digest)
		}
	}
	return nil
}

// IsPath reports whether name is a printable path that stays inside its directory.
func IsPath(name string) bool {
	unsafe := func(r rune) bool { return r < ' ' || r == '\\' }
	return fs.ValidPath(name) && name != "." && !strings.ContainsFunc(name, unsafe)
}

// Spec is the code that a job trains with, and what that code has saved in the initial model.
type Spec struct {
	Files Files `json:"files,omitempty"`
	// Tensors is a digest of the tensors' names, shapes and roles.
	Tensors string `json:"tensors,omitempty"`
	// Graph is a digest of the layers and the ONNX graph. It is "" if the model has neither.
	Graph string `json:"graph,omitempty"`
}
