// Package sockets has what differs between the sockets of Unix and Windows: the numbers of their
// errors, and how many a process may open.
package sockets

import "errors"

// IsRefused reports whether a dial failed because nobody listens.
func IsRefused(err error) bool { return errors.Is(err, errRefused) }

// IsInUse reports whether listening failed because another socket has the address.
func IsInUse(err error) bool { return errors.Is(err, errInUse) }
