// Package yamlfile reads and writes YAML configuration files, and edits individual values in them.
//
// Read decodes a file strictly into a struct whose yaml tags name the keys. An unknown key, a
// duplicate key, a value of the wrong type, an anchor or a second document is an error that names
// the file, line and key. An absent key leaves its field unchanged, so set defaults before reading.
package yamlfile

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// maxSize is the maximum size of a configuration file in bytes. It is large because a schema may
// list a whole catalogue of ids.
const maxSize = 8 << 20

// Read reads a configuration file into a pointer to a struct.
func Read(path string, into any) error {
	_, err := ReadLines(path, into)
	return err
}

// ReadLines is like Read but also returns the line of each value, indexed by dotted key. Checks
// that run after the whole file has been read use the lines in their errors.
func ReadLines(path string, into any) (lines map[string]int, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxSize+1))
	if err != nil {
		return nil, err
	}
	if len(b) > maxSize {
		return nil, fmt.Errorf("%s: the file is larger than %d bytes, the limit for a configuration file",
			path, maxSize)
	}
	if err := checkUTF8(path, b); err != nil {
		return nil, err
	}
	w := decoder{path, map[string]int{}}
	return w.lines, w.decode(b, into)
}

// Beside resolves name relative to the directory that contains file. An absolute name is returned
// unchanged.
func Beside(file, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(file), name)
}

// ResolvePaths resolves each path in place, relative to the directory that contains file. Empty
// paths stay empty.
func ResolvePaths(file string, paths ...*string) {
	for _, p := range paths {
		if *p != "" {
			*p = Beside(file, *p)
		}
	}
}
