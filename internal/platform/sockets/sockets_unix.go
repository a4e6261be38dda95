//go:build unix

package sockets

import "syscall"

const errRefused, errInUse = syscall.ECONNREFUSED, syscall.EADDRINUSE

// Limit returns how many sockets and files the process may have open.
func Limit() uint64 {
	files := syscall.Rlimit{Cur: 256}
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) // a failure leaves the cautious value
	return files.Cur
}

// LacksUnix reports whether an error says that the system has no Unix sockets, which this one has.
func LacksUnix(error) bool { return false }
