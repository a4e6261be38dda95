// Package shopsfile reads and writes shops.yaml, which says which file holds the rows of which
// shop, and how that file is written. choir try writes it, and choir up makes a node of each shop.
package shopsfile

import (
	"bytes"
	"fmt"
	"path/filepath"

	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/present/names"
)

// The files of a folder that choir try has written and choir up reads.
const (
	Name   = "shops.yaml"
	Schema = "schema.yaml"
	Job    = "job.yaml"
)

// File is shops.yaml.
type File struct {
	Shops []Shop `yaml:"shops"`
	// values in combined files whose rows no node of this folder imports
	Ignore []string `yaml:"ignore"`
}

// Shop is one shop with its rows.
type Shop struct {
	Name string           `json:"name" yaml:"name"` // of its node: a-z, digits, ., _ and -
	File string           `json:"file" yaml:"file"` // its rows; the path is relative to shops.yaml
	Read dialects.Options `json:"read" yaml:"read"` // how the file is written
	// its rows in a combined file, which several shops share; nil if the whole file is its own
	Rows *readers.Filter `json:"rows,omitempty" yaml:"rows"`
}

// Read reads the shops of a folder. It resolves the paths of their files.
func Read(dir string) ([]Shop, error) {
	f, err := ReadFile(dir)
	return f.Shops, err
}

// ReadFile is Read for the whole file.
func ReadFile(dir string) (File, error) {
	var f File
	path := filepath.Join(dir, Name)
	if err := yamlfile.Read(path, &f); err != nil {
		return File{}, err
	}
	if len(f.Shops) == 0 {
		return File{}, fmt.Errorf("%s lists no shop", path)
	}
	seen := map[string]bool{}
	for i := range f.Shops {
		s := &f.Shops[i]
		s.Name = names.Resolve(s.Name)
		if err := s.check(); err != nil {
			return File{}, fmt.Errorf("%s: shop %d: %w", path, i+1, err)
		}
		if seen[s.Name] {
			return File{}, fmt.Errorf("%s: two shops are called %s", path, s.Name)
		}
		seen[s.Name] = true
		yamlfile.ResolvePaths(path, &s.File)
	}
	if err := f.checkFilters(); err != nil {
		return File{}, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

func (s Shop) check() error {
	if err := setting.CheckName(s.Name); err != nil {
		return fmt.Errorf("name %w", err)
	}
	if s.File == "" {
		return fmt.Errorf("%s has no file", s.Name)
	}
	_, _, err := readers.Configure(s.Read)
	return err
}

// Encode returns the shops.yaml of a folder. The shops' paths are as seen from the working
// directory.
func Encode(dir string, shops []Shop) ([]byte, error) {
	text := bytes.NewBufferString("# choir up runs a node for each shop, and imports its file. " +
		"read says how the file is written.\n")
	if (File{Shops: shops}).Column() != "" {
		text.WriteString("# rows selects a shop's rows, also in later imports. " +
			"To skip the rows of a value, add: ignore: [VALUE]\n")
	}
	text.WriteString("shops:\n")
	for _, s := range shops {
		var err error
		if s.File, err = relativePath(dir, s.File); err != nil {
			return nil, err
		}
		line, err := yamlfile.Inline(s)
		if err != nil {
			return nil, fmt.Errorf("write %s: %w", Name, err)
		}
		fmt.Fprintf(text, "  - %s\n", line)
	}
	return text.Bytes(), nil
}

// relativePath returns the way from a directory to a file. An absolute path stays as it is.
func relativePath(dir, file string) (string, error) {
	if filepath.IsAbs(file) {
		return file, nil
	}
	from, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	to, err := filepath.Abs(file)
	if err != nil {
		return "", err
	}
	rel, err := filepath.Rel(from, to)
	if err != nil { // on another drive
		return to, nil
	}
	return filepath.ToSlash(rel), nil
}
