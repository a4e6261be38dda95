//go:build !windows

package shred

import "os"

// OldContent is the content of a file that is about to be replaced by a rename.
type OldContent struct{ f *os.File }

// Hold keeps a file's current content accessible, so that the content can still be overwritten
// after the file has been replaced. Call Release when done.
func Hold(path string) (*OldContent, error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	return &OldContent{f}, nil
}

// Overwrite fills the old content with zeros. Call it only after the file has been replaced.
func (o *OldContent) Overwrite() error { return Overwrite(o.f) }

// Release closes the handle to the old content.
func (o *OldContent) Release() { _ = o.f.Close() }

// Sweep cleans up after a crash between Hold and Release. On this platform such a crash leaves no
// file behind, so Sweep does nothing.
func Sweep(string) error { return nil }
