// Package mend lets a node survive damage to its small files.
//
// A File holds what a node must not forget, such as its privacy ledger. It is written twice, and
// either copy mends the other. Whatever a node mends, it says so with Note.
//
//	f := mend.In(dir, "ledger", box)
//	err := f.Write(plain)
//	plain, found, err := f.Read() // errors.Is(err, mend.ErrLost) if no copy is sound
//
// The package never replaces a lost file: only the caller knows what is still safe without it.
package mend

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"choir.example/internal/platform/osfile"
	"choir.example/privacy/seal"
)

// SpareDir is the directory of the second copies, in a node's directory.
const SpareDir = "spare"

// ErrLost says that a file existed, and that neither it nor its spare is sound.
var ErrLost = errors.New("is damaged or missing, and has no sound spare")

// File is a file with a spare copy. It need not exist. Calls for one file must not be concurrent.
type File struct {
	Dir  string // the node's
	Name string // a path in Dir; its last element is authenticated with the contents
	Box  *seal.Box
	// Check says whether the contents of a file without a Box are sound.
	Check func(contents []byte) error
	// Private refuses a file that other users may read.
	Private bool
}

// In returns a sealed file. It has the format of package sealedfile.
func In(dir, name string, box *seal.Box) File { return File{Dir: dir, Name: name, Box: box} }

// Path returns the path of the first copy.
func (f File) Path() string { return filepath.Join(f.Dir, f.Name) }

func (f File) sparePath() string { return filepath.Join(f.Dir, SpareDir, f.Name) }

// Paths names both copies, for a message.
func (f File) Paths() string { return f.Path() + " and " + f.sparePath() }

// Exists reports whether there may be a copy, sound or not.
func (f File) Exists() bool {
	_, first := os.Stat(f.Path())
	_, spare := os.Stat(f.sparePath())
	return !errors.Is(first, fs.ErrNotExist) || !errors.Is(spare, fs.ErrNotExist)
}

// fileCopy is one copy as it was read.
type fileCopy struct {
	stored, plain  []byte
	sound, damaged bool  // neither if it is missing
	err            error // no damage, such as a lack of permission
}

func (f File) readCopy(path string) (c fileCopy) {
	read := os.ReadFile
	if f.Private {
		read = seal.ReadPrivate
	}
	stored, err := read(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return c
	case err != nil && !errors.Is(err, syscall.EIO):
		return fileCopy{err: err}
	case err == nil && f.Box == nil:
		c.plain, err = stored, f.Check(stored)
	case err == nil:
		c.plain, err = f.Box.Open(f.label(), stored)
	}
	c.stored, c.sound, c.damaged = stored, err == nil, err != nil
	return c
}

func (f File) label() []byte { return []byte(filepath.Base(f.Name)) }

// Read returns the contents, and whether the file exists. It mends a damaged or missing copy from
// the other. Of two sound copies the first counts: older programs write only that one.
func (f File) Read() (plain []byte, found bool, err error) {
	first, spare := f.readCopy(f.Path()), f.readCopy(f.sparePath())
	switch {
	case first.sound:
		if spare.damaged {
			Note(f.Dir, filepath.Join(SpareDir, f.Name), "copied again")
		}
		if !bytes.Equal(first.stored, spare.stored) {
			_ = f.writeSpare(first.stored) // the next Write reports a failure
		}
		return first.plain, true, nil
	case first.err == nil && spare.sound:
		if writeWithDir(f.Path(), spare.stored) == nil { // otherwise the spare goes on serving
			Note(f.Dir, f.Name, "restored from its spare")
		}
		return spare.plain, true, nil
	}
	if err := cmp.Or(first.err, spare.err); err != nil || !first.damaged && !spare.damaged {
		return nil, false, err
	}
	return nil, false, fmt.Errorf("%s %w", f.Path(), ErrLost)
}

// ReadJSON decodes the contents into v. It leaves v alone if the file does not exist.
func (f File) ReadJSON(v any) error {
	plain, found, err := f.Read()
	if !found {
		return err
	}
	return json.Unmarshal(plain, v)
}

// Write replaces the contents durably. When it returns nil, no older copy is left.
func (f File) Write(plain []byte) error {
	if f.Box != nil {
		plain = f.Box.Seal(f.label(), plain)
	}
	if err := seal.WriteFile(f.Path(), plain); err != nil {
		return err
	}
	return f.writeSpare(plain)
}

// WriteJSON is Write for the JSON encoding of v.
func (f File) WriteJSON(v any) error {
	plain, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return f.Write(plain)
}

// writeSpare removes a spare that it cannot write, as on a full disk: an old one would bring back
// an old state.
func (f File) writeSpare(stored []byte) error {
	if writeWithDir(f.sparePath(), stored) == nil {
		return nil
	}
	return f.RemoveSpare()
}

// RemoveSpare durably removes the second copy.
func (f File) RemoveSpare() error { return remove(f.sparePath()) }

// Remove removes both copies.
func (f File) Remove() error {
	if err := f.RemoveSpare(); err != nil {
		return err
	}
	return remove(f.Path())
}

func remove(path string) error {
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil
	}
	if err != nil {
		return err
	}
	return osfile.SyncDir(filepath.Dir(path))
}

func writeWithDir(path string, body []byte) error {
	if err := osfile.MkdirAll(filepath.Dir(path)); err != nil {
		return err
	}
	return seal.WriteFile(path, body)
}
