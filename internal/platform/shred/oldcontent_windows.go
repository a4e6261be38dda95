package shred

import (
	"errors"
	"os"
)

// OldContent is the content of a file that is about to be replaced by a rename. Windows does not
// replace an open file, so a hard link holds the content.
type OldContent struct{ link string }

func linkOf(path string) string { return path + ".former" }

// Hold keeps a file's content within reach until Release.
func Hold(path string) (*OldContent, error) {
	if err := Sweep(path); err != nil {
		return nil, err
	}
	if err := os.Link(path, linkOf(path)); err != nil {
		return nil, err
	}
	return &OldContent{linkOf(path)}, nil
}

// Overwrite fills the content with zeros. Call it only after the file was replaced.
func (o *OldContent) Overwrite() error { return File(o.link) }

// Release lets go of the content.
func (o *OldContent) Release() { _ = os.Remove(o.link) }

// Sweep destroys what a crash between Hold and Release has left.
func Sweep(path string) error {
	old, err := os.ReadFile(linkOf(path))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	// If the file was not replaced yet, zeros would destroy the keys in use.
	now, unread := os.ReadFile(path)
	if unread != nil || string(old) == string(now) {
		return os.Remove(linkOf(path))
	}
	return File(linkOf(path))
}
