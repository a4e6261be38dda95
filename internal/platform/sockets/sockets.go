// Package sockets hides the differences between Unix and Windows sockets: their error codes, and
// the number of sockets that a process may open. It also bounds the connections of a port.
package sockets

import "errors"

// IsRefused reports whether err is a "connection refused" error.
func IsRefused(err error) bool { return errors.Is(err, errRefused) }

// IsInUse reports whether err is an "address already in use" error.
func IsInUse(err error) bool { return errors.Is(err, errInUse) }
