// Package yamlfile reads and writes configuration files, and changes single values of them.
//
// A file is decoded strictly into a struct whose yaml tags name the keys. An unknown key, a key
// given twice, a value of another type, an anchor or a second document is an error that names file,
// line and key. An absent key leaves its field as it was, so set defaults before you read.
package yamlfile

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// maxSize is the largest configuration file in bytes. A schema may list a catalogue.
const maxSize = 8 << 20

// Read reads a configuration file into a pointer to a struct.
func Read(path string, into any) error {
	_, err := ReadLines(path, into)
	return err
}

// ReadLines also returns the line of each value by its dotted key, for checks that need the whole
// file.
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
		return nil, fmt.Errorf("%s: more than %d bytes: this is not a configuration file", path, maxSize)
	}
	if err := checkUTF8(path, b); err != nil {
		return nil, err
	}
	w := decoder{path, map[string]int{}}
	return w.lines, w.decode(b, into)
}

// Beside resolves a path that a file names, relative to the file.
func Beside(file, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(file), name)
}

// ResolvePaths makes the paths that a file names relative to the file. Empty ones stay empty.
func ResolvePaths(file string, paths ...*string) {
	for _, p := range paths {
		if *p != "" {
			*p = Beside(file, *p)
		}
	}
}
