//go:build !windows

package shred

import "os"

// OldContent is the content of a file that is about to be replaced by a rename.
type OldContent struct{ f *os.File }

// Hold keeps a file's content within reach until Release.
func Hold(path string) (*OldContent, error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	return &OldContent{f}, nil
}

// Overwrite fills the content with zeros. Call it only after the file was replaced.
func (o *OldContent) Overwrite() error { return Overwrite(o.f) }

// Release lets go of the content.
func (o *OldContent) Release() { _ = o.f.Close() }

// Sweep destroys what a crash between Hold and Release has left. Here that is nothing.
func Sweep(string) error { return nil }
