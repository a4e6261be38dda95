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

// SpareDir is the subdirectory of a node's directory that holds the spare copies of mirrored files.
const SpareDir = "spare"

// ErrLost is returned when a file existed, but neither the file nor its spare copy is intact.
var ErrLost = errors.New("is damaged or missing, and has no intact spare copy")

// Mirrored is a file that is stored twice, as a primary copy and a spare copy. The file does not
// have to exist. Calls for the same file must not be concurrent.
type Mirrored struct {
	Dir string // the node's directory
	// Name is the file's path relative to Dir. The encryption also authenticates the file's base
	// name, so that one file cannot be substituted for another.
	Name string
	Box  *seal.Box
	// Check validates the contents of an unencrypted file. It is used if Box is nil.
	Check func(contents []byte) error
	// Private makes Read reject a file that other users can read.
	Private bool
}

// MirroredIn returns a Mirrored file that is encrypted with box. Each copy has the same format as a
// [File].
func MirroredIn(dir, name string, box *seal.Box) Mirrored {
	return Mirrored{Dir: dir, Name: name, Box: box}
}

// Path returns the path of the primary copy.
func (f Mirrored) Path() string { return filepath.Join(f.Dir, f.Name) }

func (f Mirrored) sparePath() string { return filepath.Join(f.Dir, SpareDir, f.Name) }

// Paths returns the paths of both copies, formatted for use in a message.
func (f Mirrored) Paths() string { return f.Path() + " and " + f.sparePath() }

// Exists reports whether either copy exists, even if it is damaged. It also returns true if that
// cannot be determined.
func (f Mirrored) Exists() bool {
	_, first := os.Stat(f.Path())
	_, spare := os.Stat(f.sparePath())
	return !errors.Is(first, fs.ErrNotExist) || !errors.Is(spare, fs.ErrNotExist)
}

// fileCopy is the result of reading one copy of a Mirrored file.
type fileCopy struct {
	stored, plain   []byte
	intact, damaged bool  // both are false if the copy is missing
	err             error // an error other than damage, such as permission denied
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

// Read returns the contents and whether the file exists. It repairs a damaged or missing copy from
// the other copy. If both copies are intact but differ, the primary copy wins, because older
// versions of choir write only that copy.
func (f Mirrored) Read() (plain []byte, found bool, err error) {
	first, spare := f.readCopy(f.Path()), f.readCopy(f.sparePath())
	switch {
	case first.intact:
		if spare.damaged {
			RecordRepair(f.Dir, filepath.Join(SpareDir, f.Name), "copied again")
		}
		if !bytes.Equal(first.stored, spare.stored) {
			// Bring the spare copy up to date. A failure is ignored here because the read
			// succeeded; the next call of Write reports it.
			_ = f.writeSpare(first.stored)
		}
		return first.plain, true, nil
	case first.err == nil && spare.intact:
		// The primary copy is damaged or missing, so restore it from the spare copy. Even if that
		// fails, the spare copy's contents are returned.
		if writeWithDir(f.Path(), spare.stored) == nil {
			RecordRepair(f.Dir, f.Name, "restored from its spare")
		}
		return spare.plain, true, nil
	}
	if err := cmp.Or(first.err, spare.err); err != nil || !first.damaged && !spare.damaged {
		return nil, false, err
	}
	return nil, false, fmt.Errorf("%s %w", f.Path(), ErrLost)
}

// ReadJSON decodes the contents as JSON into v. It leaves v unchanged if the file does not exist.
func (f Mirrored) ReadJSON(v any) error {
	plain, found, err := f.Read()
	if !found {
		return err
	}
	return json.Unmarshal(plain, v)
}

// Write replaces the contents durably. If it succeeds, neither copy holds the old contents.
func (f Mirrored) Write(plain []byte) error {
	if f.Box != nil {
		plain = f.Box.Seal(f.label(), plain)
	}
	if err := seal.WriteFile(f.Path(), plain); err != nil {
		return err
	}
	return f.writeSpare(plain)
}

// Overwrite is like Write, but takes half the syncs if the size stays the same. It then overwrites
// the copies in place, one after the other. A crash can tear only one of them, which Read repairs.
// No other process may read the file meanwhile.
func (f Mirrored) Overwrite(plain []byte) error {
	stored := plain
	if f.Box != nil {
		stored = f.Box.Seal(f.label(), plain)
	}
	first := f.readCopy(f.Path())
	spare := f.readCopy(f.sparePath())
	if !first.intact || !bytes.Equal(first.stored, spare.stored) || len(first.stored) != len(stored) {
		return f.Write(plain)
	}
	if err := overwrite(f.Path(), stored); err != nil {
		// The cache may hold new contents that are not on the disk. Read must not take them for saved,
		// so let it restore the old ones from the spare copy.
		return errors.Join(err, os.Remove(f.Path()))
	}
	if overwrite(f.sparePath(), stored) != nil {
		return f.writeSpare(stored)
	}
	return nil
}

func overwrite(path string, stored []byte) error {
	file, err := osfile.OpenFile(path, os.O_WRONLY)
	if err != nil {
		return err
	}
	if _, err = file.Write(stored); err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// WriteJSON encodes v as JSON and calls Write.
func (f Mirrored) WriteJSON(v any) error {
	plain, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return f.Write(plain)
}

// writeSpare writes the spare copy. If that fails, for example on a full disk, it removes the spare
// copy, because a stale copy could later restore outdated state.
func (f Mirrored) writeSpare(stored []byte) error {
	if writeWithDir(f.sparePath(), stored) == nil {
		return nil
	}
	return f.RemoveSpare()
}

// RemoveSpare durably removes the spare copy.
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
