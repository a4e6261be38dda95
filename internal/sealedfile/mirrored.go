package sealedfile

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

// Mirrored is a file with a spare copy. It need not exist. Calls for one file must not be
// concurrent.
type Mirrored struct {
	Dir  string // the node's
	Name string // a path in Dir; its last element is authenticated with the contents
	Box  *seal.Box
	// Check says whether the contents of a file without a Box are sound.
	Check func(contents []byte) error
	// Private refuses a file that other users may read.
	Private bool
}

// MirroredIn returns a sealed file. It has the format of package sealedfile.
func MirroredIn(dir, name string, box *seal.Box) Mirrored {
	return Mirrored{Dir: dir, Name: name, Box: box}
}

// Path returns the path of the first copy.
func (f Mirrored) Path() string { return filepath.Join(f.Dir, f.Name) }

func (f Mirrored) sparePath() string { return filepath.Join(f.Dir, SpareDir, f.Name) }

// Paths names both copies, for a message.
func (f Mirrored) Paths() string { return f.Path() + " and " + f.sparePath() }

// Exists reports whether there may be a copy, sound or not.
func (f Mirrored) Exists() bool {
	_, first := os.Stat(f.Path())
	_, spare := os.Stat(f.sparePath())
	return !errors.Is(first, fs.ErrNotExist) || !errors.Is(spare, fs.ErrNotExist)
}

// fileCopy is one copy as it was read.
type fileCopy struct {
	stored, plain   []byte
	intact, damaged bool  // neither if it is missing
	err             error // no damage, such as a lack of permission
}

func (f Mirrored) readCopy(path string) (c fileCopy) {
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
	c.stored, c.intact, c.damaged = stored, err == nil, err != nil
	return c
}

func (f Mirrored) label() []byte { return []byte(filepath.Base(f.Name)) }

// Read returns the contents, and whether the file exists. It mends a damaged or missing copy from
// the other. Of two sound copies the first counts: older programs write only that one.
func (f Mirrored) Read() (plain []byte, found bool, err error) {
	first, spare := f.readCopy(f.Path()), f.readCopy(f.sparePath())
	switch {
	case first.intact:
		if spare.damaged {
			RecordRepair(f.Dir, filepath.Join(SpareDir, f.Name), "copied again")
		}
		if !bytes.Equal(first.stored, spare.stored) {
			_ = f.writeSpare(first.stored) // the next Write reports a failure
		}
		return first.plain, true, nil
	case first.err == nil && spare.intact:
		if writeWithDir(f.Path(), spare.stored) == nil { // otherwise the spare goes on serving
			RecordRepair(f.Dir, f.Name, "restored from its spare")
		}
		return spare.plain, true, nil
	}
	if err := cmp.Or(first.err, spare.err); err != nil || !first.damaged && !spare.damaged {
		return nil, false, err
	}
	return nil, false, fmt.Errorf("%s %w", f.Path(), ErrLost)
}

// ReadJSON decodes the contents into v. It leaves v alone if the file does not exist.
func (f Mirrored) ReadJSON(v any) error {
	plain, found, err := f.Read()
	if !found {
		return err
	}
	return json.Unmarshal(plain, v)
}

// Write replaces the contents durably. When it returns nil, no older copy is left.
func (f Mirrored) Write(plain []byte) error {
	if f.Box != nil {
		plain = f.Box.Seal(f.label(), plain)
	}
	if err := seal.WriteFile(f.Path(), plain); err != nil {
		return err
	}
	return f.writeSpare(plain)
}

// WriteJSON is Write for the JSON encoding of v.
func (f Mirrored) WriteJSON(v any) error {
	plain, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return f.Write(plain)
}

// writeSpare removes a spare that it cannot write, as on a full disk: an old one would bring back
// an old state.
func (f Mirrored) writeSpare(stored []byte) error {
	if writeWithDir(f.sparePath(), stored) == nil {
		return nil
	}
	return f.RemoveSpare()
}

// RemoveSpare durably removes the second copy.
func (f Mirrored) RemoveSpare() error { return remove(f.sparePath()) }

// Remove removes both copies.
func (f Mirrored) Remove() error {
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
