// Package sealedfile stores a small piece of state in an encrypted file. The file is replaced
// atomically, so a crash leaves either the old or the new contents.
//
//	f := sealedfile.In(dir, "roster", box)
//	err := f.Write(plain)
//	plain, found, err := f.Read()
//
// A [Mirrored] file holds state that a node must not lose, such as its privacy ledger. It is stored
// in two copies, and a damaged copy is repaired from the other. [RecordRepair] records each repair.
//
// The package never recreates a lost file, and its errors suggest no fix, because only the caller
// can decide what is still safe without the file.
package sealedfile

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"

	"choir.example/internal/platform/memory"
	"choir.example/internal/platform/osfile"
	"choir.example/privacy/seal"
)

// File is an encrypted file. The file does not have to exist.
type File struct {
	Path string
	Box  *seal.Box
	// Label is authenticated with the contents, so that one file cannot be substituted for another.
	// It is part of the stored format.
	Label string
}

// In returns the File that has the given name in dir. It also uses the name as the file's Label.
func In(dir, name string, box *seal.Box) File {
	return File{Path: filepath.Join(dir, name), Box: box, Label: name}
}

// Read returns the contents, and whether the file exists. The error wraps seal.ErrSealed if the
// file is damaged, or was sealed under another key or label.
func (f File) Read() (plain []byte, found bool, err error) { return f.read(os.ReadFile) }

// ReadPrivate is like Read, but rejects a file that other users can read.
func (f File) ReadPrivate() (plain []byte, found bool, err error) {
	return f.read(seal.ReadPrivate)
}

func (f File) read(readFile func(string) ([]byte, error)) (plain []byte, found bool, err error) {
	sealed, err := readFile(f.Path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	plain, err = f.Box.OpenInPlace([]byte(f.Label), sealed)
	return plain, err == nil, err
}

// ReadJSON decodes the contents as JSON into v. It leaves v unchanged if the file does not exist.
func (f File) ReadJSON(v any) error {
	plain, found, err := f.Read()
	if !found {
		return err
	}
	return json.Unmarshal(plain, v)
}

// Write replaces the contents durably. The file gets mode 0600.
func (f File) Write(plain []byte) error {
	sealed := f.Box.AppendSeal(memory.Buffer(len(plain)+seal.Overhead), []byte(f.Label), plain)
	defer memory.Reuse(sealed)
	return seal.WriteFile(f.Path, sealed)
}

// WriteJSON encodes v as JSON and calls Write.
func (f File) WriteJSON(v any) error {
	plain, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return f.Write(plain)
}

// WriteUnsynced is like Write, but does not sync to disk. The contents survive a process crash, but
// may be lost in a power failure.
func (f File) WriteUnsynced(plain []byte) error {
	temporary := filepath.Join(filepath.Dir(f.Path), "."+filepath.Base(f.Path))
	if err := os.WriteFile(temporary, f.Box.Seal([]byte(f.Label), plain), 0o600); err != nil {
		return err
	}
	return osfile.Rename(temporary, f.Path)
}
