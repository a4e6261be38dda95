package sockets

import (
	"errors"

	"golang.org/x/sys/windows"
)

const errRefused, errInUse = windows.WSAECONNREFUSED, windows.WSAEADDRINUSE

// Limit returns how many sockets and files the process may have open.
func Limit() uint64 { return 1 << 24 }

// LacksUnix reports whether an error says that the system has no Unix sockets. They came with
// version 1803 of Windows 10.
func LacksUnix(err error) bool { return errors.Is(err, windows.WSAEAFNOSUPPORT) }
