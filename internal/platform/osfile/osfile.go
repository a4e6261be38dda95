// Package osfile has the operations on files that differ between Unix and Windows: private files,
// durable renames, and files that are renamed or removed while they are open.
//
// Private means mode 0600 on Unix. On Windows it means an access control list that names only the
// user of this process, and inherits nothing.
//
// To replace a file durably, write a CreateTemp, sync and close it, Rename it, and call SyncDir.
package osfile

import "os"

// Open opens a file for reading. Unlike after os.Open, it can be removed meanwhile on Windows too.
func Open(path string) (*os.File, error) { return OpenFile(path, os.O_RDONLY) }
