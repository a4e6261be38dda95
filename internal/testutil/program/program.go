//go:build unix

// Package program supports tests that start other programs.
package program

import (
	"os"
	"syscall"
)

// Write writes an executable file that can be run immediately. While the file is open, Write
// prevents this process from forking. Otherwise another test's child process could inherit the open
// file, and Linux refuses to execute a file that is open for writing.
func Write(path, text string) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, []byte(text), 0o755)
}
