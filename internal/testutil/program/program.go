//go:build unix

// Package program supports tests that start other programs.
package program

import (
	"os"
	"syscall"
)

// Write writes a file that can be started at once. A process that another test forks meanwhile
// would inherit the open file, and Linux refuses to start a file that is open for writing.
func Write(path, text string) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, []byte(text), 0o755)
}
