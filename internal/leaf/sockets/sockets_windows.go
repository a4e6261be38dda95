package sockets

import "golang.org/x/sys/windows"

const errRefused, errInUse = windows.WSAECONNREFUSED, windows.WSAEADDRINUSE

// Limit returns how many sockets and files the process may have open.
func Limit() uint64 { return 1 << 24 }
