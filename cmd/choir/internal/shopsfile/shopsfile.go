// Package shopsfile reads and writes shops.yaml, which lists each shop's data file and that file's
// format options. choir try and choir init write shops.yaml, and choir up starts a node for each
// shop in it.
package shopsfile

import (
	"bytes"
	"fmt"
	"path/filepath"

	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/records"
	"choir.example/internal/present/names"
)

// Names of the files that choir try writes and choir up reads.
const (
	Name   = "shops.yaml"
	Schema = "schema.yaml"
	Job    = "job.yaml"
)

// File is the contents of shops.yaml.
type File struct {
	Shops []Shop `yaml:"shops"` // the shops whose nodes run on this machine; [] means none
	// values of the column that identifies the shop; rows with these values are not imported
	Ignore []string `yaml:"ignore"`
	// nodes that are expected to join from other machines; choir up shows how to invite them
	Parties []string `json:"-" yaml:"parties"`
	// the job files, relative to shops.yaml; default: job.yaml
	Jobs []string `json:"-" yaml:"jobs"`
	// labels that are known at prediction time, and may therefore be inputs of other jobs
	Known []string `json:"-" yaml:"known"`
}

// Shop is one shop's entry in shops.yaml.
type Shop struct {
	Name string           `json:"name" yaml:"name"` // the node's name: a-z, digits, ., _ and -
	File string           `json:"file" yaml:"file"` // the shop's data file, relative to shops.yaml
	Read dialects.Options `json:"read" yaml:"read"` // the file's format options
	// selects the shop's rows in a combined file that several shops share; omit it if the whole
	// file belongs to this shop
	Rows *readers.Filter `json:"rows,omitempty" yaml:"rows"`
	// what each of the shop's exports holds: complete, orders or rows; see --exports of choir data
	// import
	Exports records.Exports `json:"exports,omitempty" yaml:"exports"`
}

// Read returns the shops in dir's shops.yaml, with their file paths resolved against dir.
func Read(dir string) ([]Shop, error) {
	f, err := ReadFile(dir)
	return f.Shops, err
}

// ReadFile is like Read but returns the whole file.
func ReadFile(dir string) (File, error) {
	var f File
	path := filepath.Join(dir, Name)
	if err := yamlfile.Read(path, &f); err != nil {
		return File{}, err
	}
	for i, name := range f.Parties {
		f.Parties[i] = names.Resolve(name)
		if err := setting.CheckName(f.Parties[i]); err != nil {
			return File{}, fmt.Errorf("%s: party %d: name %w", path, i+1, err)
		}
	}
	if len(f.Jobs) == 0 {
		f.Jobs = []string{Job}
	}
	for i, job := range f.Jobs {
		if !filepath.IsLocal(job) {
			return File{}, fmt.Errorf("%s: job file %q must be a relative path inside the directory",
				path, job)
		}
		f.Jobs[i] = filepath.ToSlash(filepath.Clean(job))
	}
	seen := map[string]bool{}
	for i := range f.Shops {
		s := &f.Shops[i]
		s.Name = names.Resolve(s.Name)
		if err := s.check(); err != nil {
			return File{}, fmt.Errorf("%s: shop %d: %w", path, i+1, err)
		}
		if seen[s.Name] {
			return File{}, fmt.Errorf("%s: two shops are named %s", path, s.Name)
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
	if err := s.Exports.Check(); err != nil {
		return err
	}
	_, _, err := readers.Configure(s.Read)
	return err
}

// Encode returns the text of a shops.yaml for the directory dir. Relative paths in shops must be
// relative to the working directory.
func Encode(dir string, shops []Shop) ([]byte, error) {
	text := bytes.NewBufferString("# choir up runs a node for each shop and imports its file. " +
		"\"read\" holds the file's format options.\n")
	if (File{Shops: shops}).Column() != "" {
		text.WriteString("# \"rows\" selects a shop's rows, also in later imports. To skip all rows " +
			"that have a certain value, add: ignore: [VALUE]\n")
	}
	text.WriteString("shops:\n")
	for _, s := range shops {
		var err error
		if s.File, err = relativePath(dir, s.File); err != nil {
			return nil, err
		}
		s.Name = names.Display(s.Name)
		line, err := yamlfile.Inline(s)
		if err != nil {
			return nil, fmt.Errorf("write %s: %w", Name, err)
		}
		fmt.Fprintf(text, "  - %s\n", line)
	}
	return text.Bytes(), nil
}

// relativePath returns the path of file relative to dir. An absolute path is returned unchanged.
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
	if err != nil { // There is no relative path, because the file is on another drive.
		return to, nil
	}
	return filepath.ToSlash(rel), nil
}
