package shred

import (
	"errors"
	"os"
)

// OldContent is the content of a file that is about to be replaced by a rename. Windows does not
// replace an open file, so a hard link holds the content.
type OldContent struct{ link string }

func linkOf(path string) string { return path + ".former" }

// Hold keeps a file's current content accessible until Release, so that it can be overwritten after
// the file is replaced.
func Hold(path string) (*OldContent, error) {
	if err := Sweep(path); err != nil {
		return nil, err
	}
	if err := os.Link(path, linkOf(path)); err != nil {
		return nil, err
	}
	return &OldContent{linkOf(path)}, nil
}

// Overwrite fills the old content with zeros. Call it only after the file has been replaced.
func (o *OldContent) Overwrite() error { return File(o.link) }

// Release removes the hard link to the old content.
func (o *OldContent) Release() { _ = os.Remove(o.link) }

// Sweep destroys the old content left behind by a crash between Hold and Release.
func Sweep(path string) error {
	old, err := os.ReadFile(linkOf(path))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	// If the crash happened before the key file was replaced, the hard link still points to the
	// keys that are in use. In that case, remove the link without overwriting its content.
	now, unread := os.ReadFile(path)
	if unread != nil || string(old) == string(now) {
		return os.Remove(linkOf(path))
	}
	return File(linkOf(path))
}
