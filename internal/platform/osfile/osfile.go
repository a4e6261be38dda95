// Package osfile provides the file operations that differ between Unix and Windows: creating
// private files, renaming durably, and renaming or removing files while they are open.
//
// A private file has mode 0600 on Unix. On Windows it has an access control list that grants access
// only to the user of this process and inherits no entries.
//
// To replace a file durably, create a file with CreateTemp, write, sync and close it, and then call
// Rename and SyncDir.
package osfile

import "os"

// Open opens a file for reading. Unlike os.Open, it allows the open file to be removed on Windows
// too.
func Open(path string) (*os.File, error) { return OpenFile(path, os.O_RDONLY) }
