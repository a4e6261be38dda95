//go:build unix

package sockets

import "syscall"

const errRefused, errInUse = syscall.ECONNREFUSED, syscall.EADDRINUSE

// Limit returns the maximum number of sockets and files that the process may have open.
func Limit() uint64 {
	files := syscall.Rlimit{Cur: 256}
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) // on error, keep the conservative default
	return files.Cur
}

// LacksUnix reports whether an error means that the system does not support Unix domain sockets. It
// is always false on Unix.
func LacksUnix(error) bool { return false }
