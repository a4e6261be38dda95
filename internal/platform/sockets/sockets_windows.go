package sockets

import (
	"errors"

	"golang.org/x/sys/windows"
)

const errRefused, errInUse = windows.WSAECONNREFUSED, windows.WSAEADDRINUSE

// Limit returns the maximum number of sockets and files that the process may have open.
func Limit() uint64 { return 1 << 24 }

// LacksUnix reports whether err means that the system does not support Unix domain sockets. Windows
// supports them since Windows 10 version 1803.
func LacksUnix(err error) bool { return errors.Is(err, windows.WSAEAFNOSUPPORT) }
